"""A board with MicroPython takes part in a gossipfl cluster through its gateway.

    agent = Agent(SerialPort(UART(1, 115200)), RowFile("rows.bin", inputs=64, classes=10))
    if not agent.enrolled:
        agent.enrol("code-that-the-gateway-printed")
    while True:
        agent.poll()

The package needs no other packages.  docs/reference/device-protocol.md describes the protocol.
"""
