"""Flower's FedAvg on digits: a server process, and one process per client, on loopback.

Run it as `server ADDRESS TEST CLIENTS ROUNDS TARGET` or `client ADDRESS PART SEED`. The server
prints a line of JSON when its global model reaches the target accuracy, and ends.

`secure TEST TARGET PART...` does the same with SecAgg+, in one process and without connections.
"""

import json
import os
import resource
import socket
import sys
import time
from pathlib import Path

import flwr
import numpy as np

HIDDEN = 32
CLASSES = 10
RATE = 0.3
BATCH = 16
EPOCHS = 5
ROUNDS_MAX = 100


def main() -> None:
    role, *arguments = sys.argv[1:]
    if role == "server":
        serve(*arguments)
    elif role == "secure":
        aggregate_securely(*arguments)
    else:
        address, part, seed = arguments
        client = Client(part, int(seed)).to_client()
        wait_for(address)
        flwr.client.start_client(server_address=address, client=client)


def wait_for(address: str) -> None:
    """Waits until the server listens, because Flower's clients do not retry."""
    host, _, port = address.rpartition(":")
    while True:
        try:
            socket.create_connection((host, int(port))).close()
            return
        except OSError:
            time.sleep(0.2)


def initial(inputs: int) -> list[np.ndarray]:
    """He initialisation of the weights, and zero biases."""
    rng = np.random.default_rng(0)
    sizes = ((inputs, HIDDEN), (HIDDEN, CLASSES))
    layers = [rng.normal(0, np.sqrt(2 / size[0]), size).astype("f4") for size in sizes]
    return [layers[0], np.zeros(HIDDEN, "f4"), layers[1], np.zeros(CLASSES, "f4")]


def scores(model: list[np.ndarray], rows: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """(hidden activations, logits)."""
    hidden = np.maximum(rows @ model[0] + model[1], 0)
    return hidden, hidden @ model[2] + model[3]


class Client(flwr.client.NumPyClient):
    """Trains with SGD on one part of the digits."""

    def __init__(self, part: str, seed: int) -> None:
        with np.load(part) as file:
            self.rows, self.labels = file["X"].astype("f4"), file["y"].astype(int)
        self.rng = np.random.default_rng(seed)

    def fit(self, parameters, config):
        """Makes EPOCHS epochs from the global model."""
        model = [np.array(each) for each in parameters]
        for _ in range(EPOCHS):
            order = self.rng.permutation(len(self.rows))
            for start in range(0, len(order), BATCH):
                self.step(model, order[start : start + BATCH])
        return model, len(self.rows), {}

    def step(self, model, chosen) -> None:
        """One step of SGD with cross-entropy."""
        rows = self.rows[chosen]
        labels = self.labels[chosen]
        hidden, logits = scores(model, rows)
        errors = np.exp(logits - logits.max(1, keepdims=True))
        errors /= errors.sum(1, keepdims=True)
        errors[np.arange(len(labels)), labels] -= 1
        errors /= len(labels)
        back = (errors @ model[2].T) * (hidden > 0)
        gradients = (rows.T @ back, back.sum(0), hidden.T @ errors, errors.sum(0))
        for each, gradient in zip(model, gradients, strict=True):
            each -= np.float32(RATE) * gradient


def serve(address: str, test: str, clients: str, rounds: str, target: str) -> None:
    """Runs until the global model reaches the target accuracy."""
    with np.load(test) as file:
        rows = file["X"].astype("f4")
        labels = file["y"].astype(int)

    def evaluate(round_: int, parameters, config):
        accuracy = float((scores(parameters, rows)[1].argmax(1) == labels).mean())
        if accuracy >= float(target):
            report(round_, accuracy)
            os._exit(0)  # Flower has no other way of stopping early
        return 0.0, {"accuracy": accuracy}

    strategy = flwr.server.strategy.FedAvg(
        min_fit_clients=int(clients),
        min_available_clients=int(clients),
        fraction_evaluate=0.0,
        evaluate_fn=evaluate,
        initial_parameters=flwr.common.ndarrays_to_parameters(initial(rows.shape[1])),
    )
    flwr.server.start_server(
        server_address=address,
        config=flwr.server.ServerConfig(num_rounds=int(rounds)),
        strategy=strategy,
    )


class Grid:
    """Passes messages to clients with SecAgg+, and counts their bytes as protobuf, without gRPC."""

    def __init__(self, parts: tuple[str, ...]) -> None:
        from flwr.app import Context, RecordDict

        self.clients = {node: Client(part, node) for node, part in enumerate(parts, 10)}
        self.contexts = {node: Context(1, node, {}, RecordDict(), {}) for node in self.clients}
        self.bytes = 0

    def send_and_receive(self, messages, timeout=None):
        from flwr.client.mod import secaggplus_mod

        return [
            self.carry(secaggplus_mod(each, self.contexts[each.metadata.dst_node_id], self.fit))
            for each in map(self.carry, messages)
        ]

    def carry(self, message):
        from flwr.common.serde import message_from_proto, message_to_proto

        sent = message_to_proto(message)
        self.bytes += sent.ByteSize()
        return message_from_proto(sent)

    def fit(self, message, context):
        from flwr.app import Message
        from flwr.compat.common.recorddict_compat import fitres_to_recorddict, recorddict_to_fitins

        client = self.clients[context.node_id].to_client()
        result = client.fit(recorddict_to_fitins(message.content, True))
        return Message(fitres_to_recorddict(result, True), reply_to=message)


def aggregate_securely(test: str, target: str, *parts: str) -> None:
    """Prints the kilobytes to and from a client until the target accuracy."""
    from flwr.app import ConfigRecord, Context, RecordDict
    from flwr.compat.common.recorddict_compat import parameters_to_arrayrecord
    from flwr.server.compat.grid_client_proxy import GridClientProxy
    from flwr.server.compat.legacy_context import LegacyContext
    from flwr.server.workflow import SecAggPlusWorkflow
    from flwr.server.workflow.constant import MAIN_CONFIGS_RECORD, MAIN_PARAMS_RECORD, Key
    from flwr.supercore.task_identity import TaskIdentity

    TaskIdentity.run_id = TaskIdentity.node_id = TaskIdentity.task_id = 1
    with np.load(test) as file:
        rows = file["X"].astype("f4")
        labels = file["y"].astype(int)
    grid = Grid(parts)
    context = LegacyContext(Context(1, 1, {}, RecordDict(), {}))
    for node in grid.clients:
        context.client_manager.register(GridClientProxy(node, grid, 1))
    state = context.state
    first = flwr.common.ndarrays_to_parameters(initial(rows.shape[1]))
    state[MAIN_PARAMS_RECORD] = parameters_to_arrayrecord(first, True)
    for round_ in range(1, ROUNDS_MAX + 1):
        state[MAIN_CONFIGS_RECORD] = ConfigRecord({Key.CURRENT_ROUND: round_})
        SecAggPlusWorkflow(num_shares=3, reconstruction_threshold=2)(grid, context)
        model = [each.numpy() for each in state[MAIN_PARAMS_RECORD].values()]
        if (scores(model, rows)[1].argmax(1) == labels).mean() >= float(target):
            print(json.dumps({"rounds": round_, "kB": grid.bytes / len(parts) / 1000}))
            return
    raise SystemExit(f"SecAgg+ has not reached {target} in {ROUNDS_MAX} rounds")


def report(round_: int, accuracy: float) -> None:
    """Prints the resources used so far."""
    usage = resource.getrusage(resource.RUSAGE_SELF)
    counters = [
        line.split()[1] for line in Path("/proc/net/dev").read_text().splitlines() if " lo:" in line
    ]
    found = {
        "rounds": round_,
        "accuracy": accuracy,
        "lo_bytes": int(counters[0]),
        "time_s": time.time(),
        "memory_bytes": 1024 * usage.ru_maxrss,
    }
    print(json.dumps(found), flush=True)


if __name__ == "__main__":
    main()
