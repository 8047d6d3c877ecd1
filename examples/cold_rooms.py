"""Plays the sensors of five cold rooms on a broker of its own, for docs/tutorial.md.

Each room has a Zigbee2MQTT thermometer, a Tasmota probe on its evaporator, a Shelly that measures
its power, and an ESPHome door contact. Needs Mosquitto: sudo apt install mosquitto

    python cold_rooms.py
"""

import json
import os
import select
import shutil
import signal
import socket
import subprocess
import sys
import time
from pathlib import Path

from gossipfl.data.datasets.cold_rooms import DOOR, ICED, ColdRoom

PORT = os.environ.get("PORT", "1884")  # an installed broker has 1883
DEVICES = {"room1": "pi1", "room2": "pi1", "room3": "pi1", "room4": "pi2", "room5": "pi2"}
HEADER = "time,air.temperature [°C],coil.DS18B20.Temperature [°C],apower [W],door"
MINUTES = 21 * 1440
# The hours before the start between which an evaporator was iced.
ICE = {"room2": (30, 20), "room4": (38, 0)}
REPORT_S = 5
# The first packet of MQTT 3.1.1, with a clean session, no keep-alive and no client id.
CONNECT = b"\x10\x0c\x00\x04MQTT\x04\x02\x00\x00\x00\x00"


def publish(topic: str, payload: bytes) -> bytes:
    """An MQTT packet of up to 16 kB. Its length has seven bits in each byte."""
    body = len(topic).to_bytes(2) + topic.encode() + payload
    high, low = divmod(len(body), 128)
    length = [low + 128, high] if high else [low]
    return bytes([0x30, *length]) + body


class Room:
    def __init__(self, name: str) -> None:
        self.name, self.fault, self.is_silent = name, "", False
        self.plant = ColdRoom(seed=int(name[-1]))

    def write_log(self, now_s: int) -> None:
        """Three weeks that end now, where the room's device looks for earlier logs."""
        first, last = ICE.get(self.name, (0, 0))
        lines = [HEADER]
        for ago in range(MINUTES, -1, -1):
            self.fault = ICED if 60 * first > ago >= 60 * last else ""
            self.step()
            clock = time.strftime("%Y-%m-%dT%H:%M:00Z", time.gmtime(now_s - 60 * ago))
            lines.append(",".join([clock, *map(str, self.readings)]))
        folder = Path(DEVICES[self.name], "recording", self.name)
        folder.parents[1].mkdir(mode=0o700, exist_ok=True)  # it will hold keys
        folder.mkdir(parents=True, exist_ok=True)
        (folder / "earlier.csv").write_text("\n".join(lines) + "\n", "utf-8")

    def step(self) -> None:
        self.readings = self.plant.step(self.fault)

    def messages(self, second: int) -> dict[str, str]:
        """The payload for each topic, in this second of the minute."""
        name, (air, coil, power, door) = self.name, self.readings
        zigbee = {"temperature": air, "battery": 97, "linkquality": 80 + second}
        tasmota = {
            "DS18B20": {"Id": f"01153403340{name[-1]}", "Temperature": coil},
            "TempUnit": "C",
        }
        shelly = {"id": 0, "apower": power, "temperature": {"tC": 41.5, "tF": 106.7}}
        return {
            f"zigbee2mqtt/{name}_air": json.dumps(zigbee),
            f"tele/{name}_coil/SENSOR": json.dumps(tasmota),
            f"{name}/status/switch:0": json.dumps(shelly),
            f"{name}/binary_sensor/door/state": "ON" if second < 60 * door else "OFF",
        }

    def obey(self, order: str) -> str:
        """Begins or ends a fault. Returns the new state."""
        if order == "silent":
            self.is_silent = not self.is_silent
        elif fault := {"door": DOOR, "ice": ICED}.get(order):
            self.fault = "" if self.fault == fault else fault
            self.step()
        return "silent" if self.is_silent else self.fault or "healthy"


def play(broker: socket.socket, rooms: dict[str, Room], minute: int) -> None:
    keyboard = [sys.stdin]
    print(f"Five cold rooms report to mqtt://127.0.0.1:{PORT}. Ctrl-C ends them.")
    print("Type 'room5 door', 'room5 ice' or 'room5 silent' to begin or end a fault.", flush=True)
    while True:
        now, second = divmod(int(time.time()), 60)
        for room in rooms.values():
            for _ in range(minute, now):
                room.step()
            for topic, payload in {} if room.is_silent else room.messages(second).items():
                broker.sendall(publish(topic, payload.encode()))
        minute = now
        if select.select(keyboard, [], [], REPORT_S - time.time() % REPORT_S)[0]:
            line = sys.stdin.readline()
            name, _, order = line.strip().partition(" ")
            if not line:  # the input has ended
                keyboard = []
            elif name in rooms:
                print(f"{name}: {rooms[name].obey(order)}", flush=True)


# Debian installs the broker in a folder that is only on root's path.
mosquitto = shutil.which("mosquitto") or shutil.which("mosquitto", path="/usr/sbin")
if not mosquitto:
    sys.exit("Install Mosquitto first: sudo apt install mosquitto")
signal.signal(signal.SIGTERM, signal.default_int_handler)
# Without a configuration, Mosquitto 2 listens only on this computer.
process = subprocess.Popen([mosquitto, "-p", PORT], stderr=subprocess.DEVNULL)
try:
    start_s, all_rooms = int(time.time()), {name: Room(name) for name in DEVICES}
    for each in all_rooms.values():
        each.write_log(start_s)
    time.sleep(0.5)
    if process.poll() is not None:
        sys.exit(f"No broker runs on port {PORT}. If the port is in use, set PORT to another one.")
    with socket.create_connection(("127.0.0.1", int(PORT))) as connection:
        connection.sendall(CONNECT)
        play(connection, all_rooms, start_s // 60)
except KeyboardInterrupt:
    pass
finally:
    process.terminate()
