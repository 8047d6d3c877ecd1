"""The time zone, for which Windows has names of its own."""

from tzlocal import get_localzone_name


def zone_name() -> str:
    """A name such as Europe/Berlin, or "unknown"."""
    try:
        return get_localzone_name() or "unknown"
    except LookupError, OSError:
        return "unknown"
