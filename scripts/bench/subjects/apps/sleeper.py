"""An app whose training leaves the processor free, as that on a graphics card does.

pauses.py runs it in a folder with run.json. `python sleeper.py PORT ROLE` is a process of Flower.
"""

import json
import os
import socket
import sys
import time
from pathlib import Path
from typing import Any

import numpy as np

RUN = json.loads(Path("run.json").read_text())
LAYERS = 20
# The steps are drawn in advance, because that takes processor time.
STEPS = 4


def draw(rng: np.random.Generator, deviation: float) -> list[np.ndarray]:
    shape = LAYERS, RUN["parameters"] // LAYERS
    return list(deviation * rng.standard_normal(shape, np.float32))


class Client:
    def __init__(self) -> None:
        self.steps = [draw(np.random.default_rng(), 0.001) for _ in range(STEPS)]
        self.rounds = 0

    def get_parameters(self, config: dict[str, Any]) -> list[np.ndarray]:
        return draw(np.random.default_rng(0), 0.05)

    def fit(self, parameters: list[np.ndarray], config: dict[str, Any]) -> tuple[Any, ...]:
        start_s = time.time()
        self.rounds += 1
        trained = list(map(np.add, parameters, self.steps[self.rounds % STEPS], strict=True))
        time.sleep(max(0, start_s + RUN["training_s"] - time.time()))
        with Path(f"times-{os.getpid()}").open("a") as file:
            print(start_s, time.time(), time.process_time(), file=file)
        return trained, 1000, {}

    def evaluate(self, parameters: list[np.ndarray], config: dict[str, Any]) -> tuple[Any, ...]:
        return 1 / (1 + self.rounds), 100, {}


def main() -> None:
    import flwr

    class FlowerClient(Client, flwr.client.NumPyClient):
        pass

    port, role = sys.argv[1:]
    address = f"127.0.0.1:{port}"
    if role == "server":
        config = flwr.server.ServerConfig(num_rounds=RUN["rounds"])
        flwr.server.start_server(server_address=address, config=config)
        return
    wait_for_server(int(port))
    flwr.client.start_client(server_address=address, client=FlowerClient().to_client())


def wait_for_server(port: int) -> None:
    """Flower's clients do not retry."""
    while True:
        with socket.socket() as probe:
            if probe.connect_ex(("127.0.0.1", port)) == 0:
                return
        time.sleep(0.05)


if __name__ == "__main__":
    main()
