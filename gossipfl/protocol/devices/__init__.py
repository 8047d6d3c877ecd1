"""The gateway's side of docs/reference/device-protocol.md, without I/O.

`microcontrollers/firmware` contains the device's side.
"""
