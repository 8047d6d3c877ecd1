"""Numbers of any width in a sequence of bytes. The lowest bit comes first."""


class BitWriter:
    """Collects bits in memory."""

    def __init__(self) -> None:
        self._out = bytearray()
        self._held = 0
        self._count = 0

    def put(self, bits: int, count: int) -> None:
        """Appends the lowest `count` bits."""
        self._held |= (bits & ((1 << count) - 1)) << self._count
        self._count += count
        while self._count >= 8:
            self._out.append(self._held & 0xFF)
            self._held >>= 8
            self._count -= 8

    def finish(self) -> bytes:
        """All bytes. The last one is filled with zeros."""
        return bytes(self._out) + bytes([self._held] if self._count else [])


class BitReader:
    """Reads the output of a BitWriter. Raises ValueError after its end."""

    def __init__(self, content: bytes) -> None:
        self._content = content
        self._place = 0
        self._held = 0
        self._count = 0

    def take(self, count: int) -> int:
        """The next `count` bits."""
        while self._count < count:
            if self._place == len(self._content):
                raise ValueError("a payload that ends too early")
            self._held |= self._content[self._place] << self._count
            self._place += 1
            self._count += 8
        bits = self._held & ((1 << count) - 1)
        self._held >>= count
        self._count -= count
        return bits

    def finish(self) -> None:
        """Raises ValueError if anything except the zeros in the last byte follows."""
        if self._held or self._place != len(self._content):
            raise ValueError("a payload with more than its delta")
