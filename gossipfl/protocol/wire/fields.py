"""Validators of message fields for attrs. They raise ValueError or TypeError."""

from typing import Any

from attrs import Attribute
from attrs.validators import and_, instance_of, matches_re

# attrs gives its validators no narrower type than this one.
Validator = Any


def integer(low: int, high: int) -> Validator:
    """An integer from low to high, both included."""

    def validate(_: object, attribute: Attribute[object], value: object) -> None:
        # Not isinstance, because a bool is an int in Python.
        if type(value) is not int or not low <= value <= high:
            raise ValueError(f"{attribute.name} must be an integer from {low} to {high}")

    return validate


def octets(low: int, high: int) -> Validator:
    """Bytes with a length from low to high."""

    def validate(_: object, attribute: Attribute[object], value: object) -> None:
        if type(value) is not bytes or not low <= len(value) <= high:
            raise ValueError(f"{attribute.name} must have {low} to {high} bytes")

    return validate


def text(pattern: str) -> Validator:
    """A string that matches the whole pattern."""
    return and_(instance_of(str), matches_re(pattern))


def tuple_of(member: Validator, longest: int) -> Validator:
    """A tuple of at most `longest` valid members."""

    def validate(instance: object, attribute: Attribute[object], value: object) -> None:
        if type(value) is not tuple or len(value) > longest:
            raise ValueError(f"{attribute.name} must be a tuple with at most {longest} entries")
        for part in value:
            member(instance, attribute, part)

    return validate


def pair_of(first: Validator, second: Validator) -> Validator:
    """A tuple of two valid members."""

    def validate(instance: object, attribute: Attribute[object], value: object) -> None:
        if type(value) is not tuple or len(value) != 2:
            raise ValueError(f"{attribute.name} must contain pairs")
        first(instance, attribute, value[0])
        second(instance, attribute, value[1])

    return validate
