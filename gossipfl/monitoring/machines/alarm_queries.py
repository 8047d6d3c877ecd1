"""The queries of the status socket about the delivery of alarms, for `gossipfl alarm`."""

from typing import TYPE_CHECKING

from gossipfl.errors import ConfigError, GossipFLError
from gossipfl.fleet.words import in_zone
from gossipfl.monitoring.machines.machine import Machine
from gossipfl.monitoring.machines.machines import Machines
from gossipfl.runtime.status_socket import Answer, Query

if TYPE_CHECKING:
    from gossipfl.fleet.delivery.orders import Order


def alarm_queries(machines: Machines) -> dict[str, Query]:
    """`order` answers with the sentences in "done", or with "error"."""

    def alarms() -> Answer:
        found = {x.title: x.alarms.desk.delivery for x in machines.values() if x.alarms}
        return {"machines": found}

    async def order(payload: str = "", machine: str = "", zone: str = "") -> Answer:
        from gossipfl.fleet.delivery.orders import parse_payload  # seeds have no alarms

        try:
            given = parse_payload(str(machine), str(payload).encode(errors="replace"))
            with in_zone(str(zone)):
                return {"done": [await each.obey(given) for each in _meant(machines, given)]}
        except GossipFLError as error:
            return {"error": str(error)}

    return {"alarms": alarms, "order": order}


def _meant(machines: Machines, order: "Order") -> list[Machine]:
    """Without a name, all that it can concern. Only maintenance needs one. Raises ConfigError."""
    from gossipfl.fleet.delivery.orders import Action

    if order.machine or order.action is Action.MAINTENANCE or len(machines) == 1:
        return [machines.find(order.machine)]
    found = [x for x in machines.values() if x.alarms and x.alarms.desk.is_meant(order)]
    if not found and order.action is Action.ACKNOWLEDGE and not order.subject:
        raise ConfigError("no alarm is on, so there is nothing to acknowledge")
    return found or [machines.first]  # which says why
