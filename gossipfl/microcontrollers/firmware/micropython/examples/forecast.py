"""Learns over Wi-Fi to predict a temperature, without labels.

It reads a DS18B20 at PIN. With PIN = None, it reads the own sensor of an ESP32-C3, -S2 or -S3.
"""

import gc
import socket
import time

import network
from machine import Pin

gc.threshold(4096)  # while modules are compiled, to avoid a fragmented heap
import cluster
from gossipfl_device.forecast import Forecast
from gossipfl_device.port import UdpPort
from gossipfl_device.room import Room
from gossipfl_device.values import ValueAgent, Values

gc.threshold(-1)

NETWORK, PASSWORD = "your Wi-Fi network", "its password"
GATEWAY = "192.168.1.10", 7412
CODE = "the code that `gossipfl gateway enrol` printed"
PIN = 4
READING_MS = 60_000


def read_sensor():
    """The temperature in degrees Celsius, or None."""
    if PIN is None:
        import esp32

        return esp32.mcu_temperature()
    from ds18x20 import DS18X20
    from onewire import OneWire

    sensor = DS18X20(OneWire(Pin(PIN)))
    try:
        sensor.convert_temp()
        time.sleep_ms(750)
        return sensor.read_temp(sensor.scan()[0])
    except Exception:  # the driver raises this very class for a wrong checksum
        return None


def connect():
    """A socket to the gateway, once there is a Wi-Fi connection."""
    wifi = network.WLAN(network.STA_IF)
    wifi.active(True)
    wifi.connect(NETWORK, PASSWORD)
    while not wifi.isconnected():
        time.sleep_ms(100)
    wire = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    wire.connect(socket.getaddrinfo(*GATEWAY)[0][-1])
    wire.setblocking(False)
    return wire


def main():
    values = Values(**cluster.VALUES)
    forecast = Forecast(values, **cluster.FORECAST)
    agent = ValueAgent(UdpPort(connect()), forecast, values, Room(**cluster.ROOM))
    if not agent.enrolled:
        agent.enrol(CODE)
    read_ms = time.ticks_ms()
    while True:
        agent.poll()
        elapsed_ms = time.ticks_diff(time.ticks_ms(), read_ms)
        if elapsed_ms >= READING_MS:
            read_ms, now = time.ticks_add(read_ms, elapsed_ms), read_sensor()
            later = forecast.observe(agent, now, elapsed_ms)
            print("now", now, "later", later, "error", agent.score.squares**0.5, agent.phase)
        time.sleep_ms(1)


main()
