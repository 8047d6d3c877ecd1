"""One end of a link: it receives messages, and returns messages and journal records.

Rules:
- Either end can open exchange number `sequence + 1`.
- The end that opens it keeps its side as `pending`, and repeats the same bytes until a reply comes.
- The end that replies applies both sides first. It keeps its own side for repeated requests.
- If both ends open the same exchange at once, the two requests answer each other.
- Digests show whether both ends agree. If not, the end with the lower id re-syncs the link.
- Late frames do not outlive their connection. So an old request at the start of a new connection
  shows that the peer was restored from an older copy, and the link is re-synced.

So each end applies every exchange exactly once. The caller must write the returned records to
stable storage before it sends the answer.
"""

from enum import Enum

from attrs import define, field

from gossipfl.errors import LocalProtocolError, RemoteProtocolError
from gossipfl.protocol.compression.delta import Delta
from gossipfl.protocol.gossip.health import Health
from gossipfl.protocol.gossip.link import (
    Applied,
    LinkState,
    Offered,
    Record,
    Resynced,
    Side,
    resync_digest,
)
from gossipfl.protocol.gossip.replica import Replica
from gossipfl.protocol.gossip.scheme import Mix, Scheme
from gossipfl.protocol.wire.messages import MESSAGE_DIGEST_BYTES, Mismatch, Reply, Request, Resync

# How a request compares with this end's count of exchanges.
Position = Enum("Position", "NEXT REPEATED OVERTAKEN STALE WRONG")
_NEXT = Position.NEXT  # a global variable is faster than an enum lookup

ExchangeMessage = Request | Reply | Mismatch | Resync


@define
class Outcome:
    """The answer to send, if any, and the records to store before, in this order."""

    answer: ExchangeMessage | None = None
    records: tuple[Record, ...] = ()


@define(eq=False)
class Exchange:
    """The exchange protocol at one end of one link.

    link: name of the link on this node, which is the peer's id.
    ours_first: whether this node has the lower id. It defines the order in which deltas are added
        to the anchor.
    health: checks the effect of exchanges on the model; None for links that need no check.
    """

    state: LinkState
    _scheme: Scheme
    link: bytes = field(kw_only=True)
    ours_first: bool = field(kw_only=True)
    health: Health | None = None
    # The peer's next request, if it arrived before the reply to our open one.
    _ahead: Request | None = None
    # Whether this connection has had no exchange yet.
    _is_new_connection: bool = False

    def reconnected(self) -> None:
        """All messages from now on were sent on a new connection."""
        self._is_new_connection = True

    def offer(self, replica: Replica) -> tuple[Request, Offered]:
        """Open the next exchange.

        Raises LocalProtocolError if one is open already.
        """
        if self.state.pending is not None:
            raise LocalProtocolError("an exchange on this link is still open")
        ours = self._offer(replica)
        record = Offered(self.state.sequence + 1, ours)
        self.state.note_offered(record)
        return self._request(record.ours), record

    def repeat(self) -> Request | None:
        """The open request, with the same bytes as before."""
        pending = self.state.pending
        return None if pending is None else self._request(pending)

    def next_side(self, request: Request) -> Side | None:
        """The peer's side, if the request opens the next exchange; otherwise None.

        Raises RemoteProtocolError if the payload is not a delta of this model.
        """
        if self._position(request) is not _NEXT:
            return None
        side, _ = self._their_side(request)
        return side

    def receive(self, replica: Replica, message: ExchangeMessage) -> Outcome:
        """Handle one message.

        Raises RemoteProtocolError, without any change, if the payload is not a delta of this model.
        """
        if isinstance(message, Request):
            return self._on_request(replica, message)
        if isinstance(message, Reply):
            return self._on_reply(replica, message)
        if isinstance(message, Mismatch):
            return self._on_mismatch(replica, message)
        return self._on_resync(message)

    def replay_on_link(self, record: Record) -> None:
        """Apply one journal record to the link's state after a restart."""
        if isinstance(record, Offered):
            self.state.note_offered(record)
        elif isinstance(record, Resynced):
            self._resync(record)
            # The end with the lower id repeats the re-sync until an exchange proves that it
            # arrived.
            self.state.resync = record.payload if self.ours_first else None
        else:
            self._scheme.mix_anchor(self.state.anchor, self._recorded_mix(record))
            self.state.note_applied(record, self.ours_first)

    def replay_on_replica(self, replica: Replica, record: Record) -> None:
        """Apply one journal record to the model after a restart."""
        if isinstance(record, Applied) and record.merged:
            self._scheme.mix_replica(replica, self.link, self._recorded_mix(record))

    def _recorded_mix(self, record: Applied) -> Mix:
        theirs = self._scheme.read(record.theirs.payload)
        return self._scheme.mix(record, theirs, self.ours_first)

    def _offer(self, replica: Replica) -> Side:
        """Our side of a new exchange, before theirs is known."""
        ours = self._scheme.offer(replica, self.state.anchor)
        return ours if self.health is None else self.health.claim(replica, self.link, ours)

    def _on_request(self, replica: Replica, request: Request) -> Outcome:
        position = self._position(request)
        if position is _NEXT:
            return self._accept(replica, request)
        if position is Position.REPEATED:
            return Outcome(self._repeated_reply())
        if position is Position.OVERTAKEN:
            self._scheme.read(request.payload)
            self._ahead = request
            return Outcome(self.repeat())
        if position is Position.WRONG:
            return self._resolve_mismatch(replica)
        return Outcome()

    def _position(self, request: Request) -> Position:
        """How a request compares with our count of exchanges."""
        state = self.state
        ahead = request.sequence - state.sequence - 1
        if ahead == 0:
            is_next = request.digest == state.digest[:MESSAGE_DIGEST_BYTES]
            return _NEXT if is_next else Position.WRONG
        if ahead == -1:
            is_last = request.digest == state.before[:MESSAGE_DIGEST_BYTES]
            return Position.REPEATED if is_last else Position.WRONG
        if ahead == 1 and state.pending:
            # The peer has applied our open exchange and opened the next one. Its reply was lost.
            return Position.OVERTAKEN
        if ahead < 0 and not self._is_new_connection:
            return Position.STALE
        return Position.WRONG

    def _accept(self, replica: Replica, request: Request) -> Outcome:
        theirs, delta = self._their_side(request)
        crossing = self.state.pending
        # If both ends opened this exchange, our side is the one already sent.
        ours = crossing or self._scheme.answer(replica, self.state.anchor, delta)
        record = Applied(request.sequence, ours, theirs)
        if self.health is not None and not crossing:
            record.ours = self.health.answer(replica, self._scheme, self.link, record, delta)
        self._apply(replica, record, delta)
        self._scheme.note_answer(replica, record)
        answer = None if crossing else _reply(record, request.digest)
        return Outcome(answer, (record,))

    def _on_reply(self, replica: Replica, reply: Reply) -> Outcome:
        state = self.state
        if state.pending is None or reply.sequence != state.sequence + 1:
            return Outcome()
        if reply.digest != state.digest[:MESSAGE_DIGEST_BYTES]:
            return self._resolve_mismatch(replica)
        theirs, delta = self._their_side(reply)
        record = Applied(reply.sequence, state.pending, theirs)
        self._apply(replica, record, delta)
        if self._ahead is None:
            return Outcome(None, (record,))
        next_outcome = self._accept_ahead(replica, self._ahead)
        return Outcome(next_outcome.answer, (record, *next_outcome.records))

    def _accept_ahead(self, replica: Replica, request: Request) -> Outcome:
        """Handle the request that arrived before the reply, so that the peer need not repeat it."""
        self._ahead = None
        if self._position(request) is not _NEXT:
            return Outcome()
        return self._accept(replica, request)

    def _on_mismatch(self, replica: Replica, message: Mismatch) -> Outcome:
        state = self.state
        agrees = message.sequence == state.sequence and message.digest == state.digest
        if agrees or not self.ours_first:
            return Outcome()
        return self._resolve_mismatch(replica)

    def _on_resync(self, message: Resync) -> Outcome:
        if self.ours_first:
            raise RemoteProtocolError(
                "a re-sync from the end with the higher id, which must not send one"
            )
        # A peer that loses its links twice with the same stored model sends the same payload.
        has_restarted = self._is_new_connection and self.state.sequence > 1
        if self.state.base == resync_digest(message.payload) and not has_restarted:
            return Outcome()
        record = Resynced(message.payload)
        self._resync(record)
        return Outcome(records=(record,))

    def _resolve_mismatch(self, replica: Replica) -> Outcome:
        if not self.ours_first:
            return Outcome(Mismatch(self.state.sequence, self.state.digest))
        if self.state.resync is not None:
            return Outcome(Resync(self.state.resync))
        record = Resynced(self._scheme.resync_payload(replica))
        self._resync(record)
        self.state.resync = record.payload
        return Outcome(Resync(record.payload), (record,))

    def _resync(self, record: Resynced) -> None:
        self._scheme.reset_anchor(self.state.anchor, record.payload)
        self.state.note_resynced(record.payload)

    def _apply(self, replica: Replica, record: Applied, theirs: Delta) -> None:
        state = self.state
        ours_first = self.ours_first
        scheme = self._scheme
        health = self.health
        if health is None:
            scheme.merge(replica, self.link, state.anchor, record, theirs, ours_first)
        else:
            health.merge(replica, scheme, self.link, state.anchor, record, theirs, ours_first)
        state.note_applied(record, ours_first)
        self._is_new_connection = False

    def _their_side(self, half: Request | Reply) -> tuple[Side, Delta]:
        """The peer's side, and its decoded payload.

        Messages omit the samples if they have not changed.
        """
        delta = self._scheme.read(half.payload)
        samples = half.samples
        if samples is None:
            if self.state.last is None:
                raise RemoteProtocolError(
                    "the first exchange of a link must contain the number of samples"
                )
            samples = self.state.last.theirs.samples
        return Side(samples, half.activity, half.payload), delta

    def _request(self, ours: Side) -> Request:
        state = self.state
        peer_has_samples = state.last is not None and state.last.ours.samples == ours.samples
        samples = None if peer_has_samples else ours.samples
        digest = state.digest[:MESSAGE_DIGEST_BYTES]
        return Request(state.sequence + 1, digest, ours.activity, samples, ours.payload)

    def _repeated_reply(self) -> Reply | None:
        if self.state.last is None:
            return None
        return _reply(self.state.last, self.state.before[:MESSAGE_DIGEST_BYTES])


def _reply(record: Applied, digest: bytes) -> Reply:
    """The reply with our side.

    digest: the link's digest before the exchange, shortened as in messages.
    """
    ours = record.ours
    return Reply(record.sequence, digest, ours.activity, ours.samples, ours.payload)
