"""Five small Flower apps in the manner of its quickstarts, on digits of 14 x 14 pixels.

The current directory has the run: `run.json`, and the rows in `rows.npz`. Each evaluation uses the
same test rows, and adds a line to `scores.jsonl`. As a program, this file is Flower's own server
or client: `app.py PORT server`, or `app.py PORT NUMBER`.
"""

import json
import socket
import sys
import time
from functools import cache
from pathlib import Path

import flwr
import numpy as np
from flwr.client import NumPyClient
from flwr.clientapp import ClientApp

from scripts.bench.subjects.apps.layers import BatchNorm, Convolution, Dense, Relu

RUN = json.loads(Path("run.json").read_text())
KIND = RUN["app"]
BATCH = 32
MOMENTUM = 0.9
# The first is that of Flower's quickstart.
RATES = {"cnn": 0.1, "batch-norm": 0.01, "logistic": 0.01, "autoencoder": 1.0, "frozen": 0.05}
PIXELS = 14 * 14
FROZEN_LAYERS = 4 if KIND == "frozen" else 0


def dense(rng: np.random.Generator, *widths: int) -> list:
    layers = []
    for place in range(1, len(widths)):
        layers += [Dense(rng, widths[place - 1], widths[place]), Relu()]
    return layers[:-1]


def network() -> list:
    """The layers with their first weights, which are the same in all processes."""
    rng = np.random.default_rng(RUN["seed"])
    if KIND == "logistic":
        return dense(rng, PIXELS, 10)
    if KIND == "autoencoder":
        return dense(rng, PIXELS, 128, 32, 128, PIXELS)
    first = Convolution(rng, 1, 8, size=4, stride=2)
    second = Convolution(rng, 8, 16, size=2, stride=1)
    body = [first, Relu(), second, Relu()]
    if KIND == "frozen":
        return body + dense(rng, 400, 128, 10)
    if KIND == "batch-norm":
        body = [first, BatchNorm(8), Relu(), second, BatchNorm(16), Relu()]
    return body + dense(rng, 400, 120, 84, 10)


def arrays_of(net: list) -> list[np.ndarray]:
    return [array for layer in net for array in layer.arrays]


def judge(outputs, pictures, labels) -> tuple[float, np.ndarray]:
    """The loss, and its gradient."""
    if KIND == "autoencoder":
        errors = outputs - pictures.reshape(outputs.shape)
        return float(np.square(errors).mean()), 2 * errors / errors.size
    shares = np.exp(outputs - outputs.max(1, keepdims=True))
    shares /= shares.sum(1, keepdims=True)
    right = np.arange(len(labels)), labels
    loss = float(-np.log(shares[right] + 1e-30).mean())
    shares[right] -= 1
    return loss, shares / len(labels)


class Client(NumPyClient):
    def __init__(self, number: int) -> None:
        self.number = number
        self.net = network()
        with np.load("rows.npz") as rows:
            self.train = [rows[f"{name}{number}"] for name in "xy"]
            self.test = [rows[name] for name in "xy"]

    def load(self, arrays: list[np.ndarray]) -> None:
        for own, array in zip(arrays_of(self.net), arrays, strict=True):
            own[...] = array

    def forward(self, x: np.ndarray, *, is_training: bool) -> np.ndarray:
        for layer in self.net:
            x = layer.forward(x, is_training)
        return x

    def get_parameters(self, config):
        return arrays_of(self.net)

    def step(self, pictures, labels, velocities: dict) -> None:
        _, error = judge(self.forward(pictures, is_training=True), pictures, labels)
        for layer in reversed(self.net[FROZEN_LAYERS:]):
            error = layer.backward(error)
            for place, gradient in enumerate(layer.gradients):
                velocity = MOMENTUM * velocities.get((layer, place), 0) + gradient
                velocities[layer, place] = velocity
                layer.arrays[place] -= RATES[KIND] * velocity

    def fit(self, parameters, config):
        """One epoch of SGD with momentum."""
        started_s = time.time()
        self.load(parameters)
        pictures, labels = self.train
        velocities = {}
        rng = np.random.default_rng([RUN["seed"], self.number, config["server_round"]])
        for batch in np.split(rng.permutation(len(labels)), range(BATCH, len(labels), BATCH)):
            self.step(pictures[batch], labels[batch], velocities)
        if self.number == 0:
            time.sleep((RUN["slowness"] - 1) * (time.time() - started_s))
        BEGUN_S[config["server_round"]] = started_s
        return arrays_of(self.net), len(labels), {}

    def evaluate(self, parameters, config):
        self.load(parameters)
        pictures, labels = self.test
        outputs = self.forward(pictures, is_training=False)
        loss, _ = judge(outputs, pictures, labels)
        metrics = {}
        if KIND != "autoencoder":
            metrics["accuracy"] = float((outputs.argmax(1) == labels).mean())
        counters = Path("/proc/net/dev").read_text().partition(" lo:")[2]
        line = {
            "node": self.number,
            "round": config["server_round"],
            "score": 100 * metrics["accuracy"] if metrics else loss,
            "begun_s": BEGUN_S[1],
            "time_s": time.time(),
            "bytes": int(counters.split()[0]),
            "model_bytes": sum(array.nbytes for array in parameters),
        }
        with Path("scores.jsonl").open("a") as file:
            file.write(json.dumps(line) + "\n")
        return loss, len(labels), metrics


# When this process began each epoch.
BEGUN_S: dict[int, float] = {}
client_of = cache(lambda number: Client(number).to_client())
app = ClientApp(client_fn=lambda context: client_of(context.node_config["partition-id"]))


def serve(address: str) -> None:
    strategy = flwr.server.strategy.FedAvg(
        min_fit_clients=RUN["nodes"],
        min_available_clients=RUN["nodes"],
        on_fit_config_fn=lambda number: {"server_round": number},
        on_evaluate_config_fn=lambda number: {"server_round": number},
        initial_parameters=flwr.common.ndarrays_to_parameters(arrays_of(network())),
    )
    config = flwr.server.ServerConfig(num_rounds=RUN["epochs"])
    flwr.server.start_server(server_address=address, config=config, strategy=strategy)


def main() -> None:
    port, role = sys.argv[1:]
    address = f"127.0.0.1:{port}"
    if role == "server":
        serve(address)
        return
    while True:  # Flower's clients do not retry
        with socket.socket() as probe:
            if probe.connect_ex(("127.0.0.1", int(port))) == 0:
                break
        time.sleep(0.05)
    flwr.client.start_client(server_address=address, client_fn=lambda context: client_of(int(role)))


if __name__ == "__main__":
    main()
