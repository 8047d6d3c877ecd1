"""Learns over Wi-Fi to tell two states of an analog sensor.

The state is "busy" while the button is pressed, otherwise "idle". A sample is the mean and the
deviation of a second of readings. After ten minutes, the board sleeps, and then starts again. Model
and samples are on its filesystem meanwhile.
"""

import gc
import math
import os
import socket
import time

import network
from machine import ADC, Pin, deepsleep

gc.threshold(4096)  # while modules are compiled, to avoid a fragmented heap
import cluster
from gossipfl_device.agent import Agent
from gossipfl_device.port import UdpPort
from gossipfl_device.ring import RowRing
from gossipfl_device.room import Room
from gossipfl_device.scaling import ScaledRows

gc.threshold(-1)

NETWORK, PASSWORD = "your Wi-Fi network", "its password"
GATEWAY = "192.168.1.10", 7412
CODE = "the code that `gossipfl gateway enrol` printed"
AWAKE_S, SLEEP_S = 600, 600  # SLEEP_S = 0 stays awake
READINGS = 50
# GPIO of the sensor and of the button, by a part of the board's name.
PINS = {
    "ESP32C3": (0, 9),
    "ESP32S3": (1, 0),
    "ESP32": (34, 0),
    "Pico": (26, 15),  # a button between GP15 and GND
}


def find_pins():
    """The pins of this board."""
    machine = os.uname().machine
    for name in ("ESP32C3", "ESP32S3", "ESP32", "Pico"):
        if name in machine:
            return PINS[name]
    raise RuntimeError("add the pins of this board to PINS: " + machine)


def seconds():
    """Seconds since the board has started."""
    return time.ticks_diff(time.ticks_ms(), STARTED_MS) / 1000


def rest():
    """Switches the board off for a while. It then runs this program again."""
    network.WLAN(network.STA_IF).active(False)
    print("sleeping for", SLEEP_S, "seconds")
    deepsleep(SLEEP_S * 1000)


def connect():
    """A socket to the gateway, once there is a Wi-Fi connection."""
    wifi = network.WLAN(network.STA_IF)
    wifi.active(True)
    wifi.connect(NETWORK, PASSWORD)
    while not wifi.isconnected():
        if SLEEP_S and seconds() > AWAKE_S:
            rest()
        time.sleep_ms(100)
    wire = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    wire.connect(socket.getaddrinfo(*GATEWAY)[0][-1])
    wire.setblocking(False)
    return wire


def main():
    """Reads, learns and predicts until the board sleeps."""
    sensor, button = find_pins()
    sensor, button = ADC(Pin(sensor)), Pin(button, Pin.IN, Pin.PULL_UP)
    ring = RowRing(len(cluster.FEATURES), len(cluster.CLASSES), 200)
    ring.load("samples")
    rows = ScaledRows(ring, *cluster.SCALE) if cluster.SCALE else ring
    port = UdpPort(connect())
    agent = Agent(port, rows, Room(**cluster.ROOM))
    if not agent.enrolled:
        agent.enrol(CODE)
    readings, latest, told, tired = [], time.ticks_ms(), ("", ""), False
    # Without a gateway, the board sleeps all the same.
    while agent.phase != "asleep" and not (SLEEP_S and seconds() > 2 * AWAKE_S):
        agent.poll()
        news = agent.phase, port.problem or agent.statistics.problem
        if news[1] != told[1] or news[0] not in (told[0], "training", "resting"):
            print("gossipfl:", *news)
        told = news
        if time.ticks_diff(time.ticks_ms(), latest) >= 1000 // READINGS:
            latest = time.ticks_ms()
            readings.append(sensor.read_u16() / 16)
        if len(readings) == READINGS:
            mean = sum(readings) / READINGS
            deviation = math.sqrt(sum((each - mean) ** 2 for each in readings) / READINGS)
            truth = cluster.CLASSES.index("idle" if button.value() else "busy")
            found = agent.classify([mean, deviation])
            print(
                cluster.CLASSES[truth], "recognised:", cluster.CLASSES[found] if found >= 0 else "-"
            )
            ring.add([mean, deviation], truth)
            readings = []
        if SLEEP_S and not tired and seconds() > AWAKE_S:
            tired = True
            agent.sleep(SLEEP_S)
        time.sleep_ms(1)
    ring.save("samples")
    rest()


STARTED_MS = time.ticks_ms()
main()
