"""One client sends single requests on one connection, to each server in turn.

The node makes ten rounds a second meanwhile. It is suspended while a rival is measured.
"""

import json
import os
import re
import signal
import socket
import time
from contextlib import ExitStack, suppress
from pathlib import Path
from statistics import median
from typing import Final

import numpy as np
import trio

from gossipfl.errors import StateError
from gossipfl.jobs.calls.client import call_node
from gossipfl.runtime.status_socket import ask
from scripts.bench.common.environments import ONE_THREAD, environment
from scripts.bench.common.figures import Figures, small
from tests.equipment.mosquitto import free_port
from tests.loopback.computers import Computer, until

RIVALS: Final = "fastapi", "uvicorn[standard]", "scikit-learn", "skl2onnx", "onnxruntime"
TURN_S: Final = small(1.0, 0.1)
_LENGTH: Final = re.compile(rb"(?i)content-length: (\d+)")


def _latencies(port: int, path: str, body: str) -> list[float]:
    """Seconds of each request in one turn. A library's client would take longer than a server."""
    head = f"POST {path} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
    request = f"{head}Content-Length: {len(body)}\r\n\r\n{body}".encode()
    latencies = []
    with socket.create_connection(("127.0.0.1", port)) as link, link.makefile("rb") as replies:
        end_s = time.perf_counter() + TURN_S
        while (start_s := time.perf_counter()) < end_s:
            link.sendall(request)
            status = replies.readline()
            assert b" 200 " in status, status
            length = _LENGTH.search(b"".join(iter(replies.readline, b"\r\n")))
            assert length is not None
            replies.read(int(length[1]))
            latencies.append(time.perf_counter() - start_s)
    return latencies


def _processor_s(pid: int) -> float:
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def count_rounds(computer: Computer) -> int:
    """Not each round has an event, and a status would load more code."""
    with suppress(StateError):  # it is switching to its first model
        return int(trio.run(ask, computer.home / "state/status.sock", "model").get("rounds", 0))
    return 0


def measure(figures: Figures, files: list[Path], target: str, place: Path, is_quick: bool) -> None:
    python = environment("fastapi", *RIVALS)
    computer = Computer(place / "home")
    computer.variables |= ONE_THREAD
    port = free_port()
    node = "node", "--data", str(files[0]), "--target", target, "--state", "state"
    with ExitStack() as stack:
        wait = stack.enter_context(
            computer.serving(*node, "--page", str(port), "--interval-s", "0.1")
        )
        wait("round")
        until(lambda: count_rounds(computer) >= small(30, 1))
        inputs = call_node(computer.home / "state", "describe", {})["inputs"]
        readings = {each["name"]: each["example"] for each in inputs}
        servers = {"node": (computer.pid("node"), port, "/predict")}
        if python is not None:
            port = free_port()
            rival = python, Path(__file__).with_name("rival.py"), port, files[0], target, *readings
            log = stack.enter_context(computer.running("rival", *rival))
            until(lambda: re.search("Uvicorn running|Traceback", log.read_text()))
            assert "Traceback" not in log.read_text(), log.read_text()
            servers |= {
                name: (computer.pid("rival"), port, f"/{name}") for name in ("sklearn", "onnx")
            }
        stack.callback(os.kill, computer.pid("node"), signal.SIGCONT)
        turns: dict[str, list[list[float]]] = {name: [] for name in servers}
        used_s = dict.fromkeys(servers, 0.0)
        before = count_rounds(computer)
        for _ in range(3 if is_quick else 15):
            for name, (pid, port, path) in servers.items():
                os.kill(computer.pid("node"), signal.SIGCONT if name == "node" else signal.SIGSTOP)
                used_s[name] -= _processor_s(pid)
                turns[name].append(_latencies(port, path, json.dumps({"readings": readings})))
                used_s[name] += _processor_s(pid)
        os.kill(computer.pid("node"), signal.SIGCONT)
        rounds = count_rounds(computer) - before
    figures.note("rounds-under-load", [rounds / TURN_S / len(turns["node"])], "1/s")
    rates = {name: median(map(len, own)) / TURN_S for name, own in turns.items()}
    for name, own in turns.items():
        latencies = np.concatenate(own)
        figures.note(f"requests-{name}", [rates[name]], "1/s")
        figures.note(f"latency-99-{name}", [1e3 * np.quantile(latencies, 0.99)], "ms")
        figures.note(f"processor-{name}", [1e6 * used_s[name] / len(latencies)], "us")
    if python is not None:
        figures.add("beside-onnx", rates["node"] / rates["onnx"], "x", ">=", 0.9)
        figures.add("beside-sklearn", rates["node"] / rates["sklearn"], "x", ">=", 1)
