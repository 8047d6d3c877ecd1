"""Numbers about the device, which its application can show."""


class Statistics:
    """strays: frames without an open request, or with another key.
    loss: of the latest training step.
    problem: why the device did not learn when it last tried in vain; empty: it always did.
    """

    def __init__(self) -> None:
        self.messages_sent = 0
        self.bytes_sent = 0
        self.bytes_received = 0
        self.strays = 0
        self.divergences = 0
        self.steps = 0
        self.loss = 0.0
        self.problem = ""
