"""Converts the values of a `saved.toml` of release 0.11 in memory. The next save writes them."""

from typing import Any


def migrate(values: dict[str, Any]) -> dict[str, Any]:
    """The key `unsaved` became `secrets`. That release stored only the names of its secrets."""
    if "unsaved" not in values:
        return values
    others = {key: value for key, value in values.items() if key != "unsaved"}
    return others | {"secrets": values["unsaved"]}
