"""The gossip engine: finds peers, runs rounds, and exchanges and merges models.

It trains through `Learner`, and knows no sensors, files or pages. `protocol/` makes its decisions
without I/O. The files here add the waiting, sending and storing. Read them in this order:

    loop/rounds.py          one round: train, choose a neighbour, open an exchange
    loop/pace.py            when the next round begins
    loop/public_pace.py     the same with privacy or secure aggregation
    mixing/mixer.py         one exchange: stores and sends what protocol/gossip/exchange.py returns
    mixing/training.py      what the engine needs of a learner and its rows
    mixing/checkpoints.py   when the model and the links are written
    links/mesh.py           the live links, one `Neighbour` each
    links/session.py        receives a link's messages, and passes each to its service
    links/network.py        starts listening, dialling, mDNS and membership
    links/peers.py          the known members, their addresses and the topology

Optional parts:

    loop/seed_*.py          a seed coordinates its clients, as a federated server does
    groups/                 secure aggregation: `GroupRounds` replaces `Rounds`

Each service takes the `Context` of runtime/context.py. What other floors add is behind the
protocols of links/job_messages.py and links/session.py. jobs/running.py assembles one engine.
"""
