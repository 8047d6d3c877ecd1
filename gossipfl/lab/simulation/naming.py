"""Names the functions and classes that a program gives to a simulation."""

from functools import partial


def name_of(part: object) -> str:
    """The name of a function or class in results. A `partial` is named with its arguments."""
    if isinstance(part, partial):
        named = (f"{name}={value!r:.20}" for name, value in part.keywords.items())
        return f"{name_of(part.func)}({', '.join([*map('{!r:.20}'.format, part.args), *named])})"
    return str(getattr(part, "__name__", type(part).__name__))
