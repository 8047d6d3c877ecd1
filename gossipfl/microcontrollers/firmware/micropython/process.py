"""A device as a process under MicroPython's Unix port, to try gateways without a board.

    micropython process.py HOST PORT FOLDER INPUTS CLASSES [CODE [TEST-ROWS]]

FOLDER contains the samples in the file `rows` (see gossipfl_device/rows.py), and the state. It can
also contain the file `cluster.py` that `gossipfl device header` writes. TEST-ROWS is another file
with samples, on which the device tests its model after each exchange. If cluster.py has
values to predict, CLASSES is ignored.
"""

import gc
import socket
import sys
import time

gc.threshold(4096)  # frequent collections keep the heap from fragmenting
from gossipfl_device.agent import Agent
from gossipfl_device.numbers import zeros
from gossipfl_device.port import UdpPort
from gossipfl_device.room import Room
from gossipfl_device.rows import RowFile

gc.threshold(-1)


def connect(host, port):
    """A connected socket for UdpPort."""
    wire = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    wire.connect(socket.getaddrinfo(host, port)[0][-1])
    wire.setblocking(False)
    return wire


def described(folder, name):
    """What cluster.py says under this name, or None."""
    sys.path.append(folder)
    try:
        import cluster
    except ImportError:
        return None
    return getattr(cluster, name, None)  # a folder of this name is a module, too


def prepared(rows, folder):
    """The samples with the scales of cluster.py, if there are any."""
    scale = described(folder, "SCALE")
    if not scale:
        return rows
    from gossipfl_device.scaling import ScaledRows

    return ScaledRows(rows, *scale)


def accuracy(agent, test):
    features, right = zeros(test.inputs), 0
    for place in range(test.count):
        truth = test.read(place, features)
        right += agent.classify(features) == truth
    return f"accuracy {100 * right / test.count:.1f} %"


def error(agent, test, values):
    """The root mean squared error, without samples that are faults."""
    features, squares, count = zeros(test.inputs), 0, 0
    for place in range(test.count):
        test.read(place, features)
        found, truth = agent.predict(features), test.read_values(place)
        if found and values.scaled(truth):
            squares += sum((a - b) ** 2 for a, b in zip(found, truth))
            count += len(truth)
    return f"error {(squares / max(1, count)) ** 0.5:.5g}"


def report(agent, test, values):
    """Prints a line about the newest exchange, and about the test rows if there are any."""
    seen = agent.statistics
    line = f"exchange {agent.exchanges}, loss {seen.loss:.4f}, {seen.bytes_sent} bytes sent"
    if test:
        result = error(agent, test, values) if values else accuracy(agent, test)
        gc.collect()
        line += f", {result}, {gc.mem_alloc()} bytes of memory"
    print(line)


def main(host, port, folder, inputs, classes, code="", test_rows=""):
    """Takes part in the cluster through the gateway at host:port, until killed."""
    wire, values = UdpPort(connect(host, int(port)), f"{folder}/state"), described(folder, "VALUES")
    if values:
        from gossipfl_device.values import ValueAgent, ValueFile, Values

        values = Values(**values)
    read, outputs = (ValueFile, values) if values else (RowFile, int(classes))
    rows = prepared(read(f"{folder}/rows", int(inputs), outputs), folder)
    room = Room(**described(folder, "ROOM") or {})
    agent = ValueAgent(wire, rows, values, room) if values else Agent(wire, rows, room)
    if not agent.enrolled:
        agent.enrol(code)
    test = read(test_rows, int(inputs), outputs) if test_rows else None
    # With test rows, the first line is about the model that the device has received.
    told = -1 if test else agent.exchanges
    while True:
        due_ms = agent.poll()
        if due_ms is None:
            sys.exit(f"the device is {agent.phase}")
        if agent.exchanges != told and (agent.exchanges or agent.classify(zeros(int(inputs))) >= 0):
            told = agent.exchanges
            report(agent, test, values)
        time.sleep_ms(min(due_ms, 5))


main(*sys.argv[1:])
