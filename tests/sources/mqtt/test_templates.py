"""Templates give what Jinja gives, or their unsupported part is named."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from gossipfl.sources.mqtt.templates import Template, mentioned, read_template

PAYLOAD = '{"a": 23, "h": "0110", "n": null, "s": " x ", "l": {"b c": [1, 2.56]}}'


@pytest.mark.parametrize(
    ("text", "payload", "output"),
    [
        ("", "2.5", "2.5"),
        ("{{ value | float(0) | round(1) }}", "2.46", "2.5"),
        ("{{ value | round }}", "2.6", "3"),
        ("{{ value | round(1, 'floor') }}", "2.46", "2.4"),
        ("{{ value | int }}", "2.9", "2"),
        ("{{ float(value) * 1000 }}", "2", "2000.0"),
        ("{{ value | multiply(0.5) | add(1) }}", "3", "2.5"),
        ("{{ value | int(0, 16) }}", "ff", "255"),
        ("{{ int(value, base=2) }}", "101", "5"),
        ("{{ value_json * 2 }}", "4", "8"),
        ("{{ value_json.h | int(base=16) / 10 }}", PAYLOAD, "27.2"),
        ("{{value_json.l['b c'][1]}}", PAYLOAD, "2.56"),
        ("{{- value_json.get('l', 0) -}}", PAYLOAD, ""),
        ("{{ value_json.get('a', 0) | is_defined }}", PAYLOAD, "23"),
        ("{{ value_json.a * 2 + 32 }}", PAYLOAD, "78"),
        ("{{ 32 - value_json.a * 2 }}", PAYLOAD, "-14"),
        ("{{ value_json.a / 10 | round(0) }}", PAYLOAD, "2.3"),
        ("{{ (value_json.a / 10) | round(0) }}", PAYLOAD, "2"),
        ("{{ -value_json.a | abs }}", PAYLOAD, "23"),
        ("{{ value_json.a // 4 % 3 + 2 ** 3 }}", PAYLOAD, "10.0"),
        ("{{ value_json.a | bitwise_and(0x0F) }}", PAYLOAD, "7"),
        ("{{ value_json.a if 0 < value_json.a < 20 else None }}", PAYLOAD, ""),
        ("{{ value_json.a if 0 < value_json.a < 30 else None }}", PAYLOAD, "23"),
        ("{{value_json['a'] if value_json['a'] is defined else 0}}", PAYLOAD, "23"),
        ("{% if value_json.l is defined %}\n {{ value_json.a }} {% endif %}", PAYLOAD, "23"),
        ("{% if value == 'a' %}1{% elif value == 'b' %}2{% else %}3{% endif %}", "b", "2"),
        ("{{ 'on' if value_json.x is defined and value_json.x else 'off' }}", PAYLOAD, "off"),
        ("{{ value_json.n | float(0) + 1 }}", PAYLOAD, ""),
        ("{{ value_json.x | default(0) + 1 }}", PAYLOAD, ""),
        ("{{ value | replace(',', '.') | float * 2 }}", "2,5", "5.0"),
        ("{{ value.replace('W', '').strip() }}", "25 W", "25"),
        ("{{ value.split(';')[1].split('=')[-1] | int + 1 }}", "a=1;b=2", "3"),
        ("{{ value.split()[2] }}", "1 2", ""),
        ("{{ value.split() }}", "1 2", ""),
        ("{{ iif(value == 'ON', 1, 0) }}", "OFF", "0"),
        ("{{ (value_json.a > 20) | iif('high', 'low') }}", PAYLOAD, "high"),
        ("{{ value_json.n | iif(1, 0) }}", PAYLOAD, ""),
        ("{{ {'low': 1, 'high': -3}[value] }}", "high", "-3"),
        ("{{ {'low': 1}[value] }}", "high", ""),
        ("{{ {23: 5}.get(value_json.a, 9) }}", PAYLOAD, "5"),
        ("{{ {23: 5}.get(value_json.x, 9) }}", PAYLOAD, ""),
        ("{{ [10, 20][value | int] }}", "1", "20"),
        ("{% set m = {'a': 1,} %}\n{{ m[value] if value in m else 7 }}", "b", "7"),
        ("{{ value" + " | replace('1', '1111111111')" * 20 + " }}", "1", ""),
        ("{{ value / 0 }}", "1", ""),
        ("{{ 9 ** (9 ** value) }}", "9", ""),
        ("{{ 'ab' * value_json.a }}", PAYLOAD, ""),
    ],
)
def test_the_output_is_that_of_jinja_or_missing(text, payload, output):
    assert read_template(text).render(payload) == output


@pytest.mark.parametrize(
    ("text", "part"),
    [
        ("{{ value_json.a * value_json.b }}", "several values"),
        ("{{ value.format(1) }}", ".format"),
        ("{{ value | regex_replace('a', '') }}", "regex_replace"),
        ("{{ value | int(basis=2) }}", "int"),
        ("{{ states('sensor.a') }}", "states"),
        ("{% for x in value %}{{ x }}{% endfor %}", "for"),
        ("{% set x = value %}" + "{% set x = x + x %}" * 40 + "{{ x }}", "its length"),
        ("{{ value }}0", "0"),
        ("{{ value ~ '0' }}", "~"),
        ("{{ value.__class__ }}", ".__class__"),
        ("{{ value + " + "9" * 900 + " }}", "9" * 40),
        ("{{ " + "(" * 490 + "value" + ")" * 490 + " }}", "its depth"),
        ("{{ value + \u0661.\u0665 }}", "its syntax"),
        ("{{ value_json['\\ud800'] }}", "\\"),
        ("{{ value | round(*[1]) }}", "*"),
        ("{{ 1" + " + 1" * 100 + " }}", "its length"),
    ],
)
def test_what_is_not_supported_is_named(text, part):
    assert read_template(text) == part


def test_the_values_of_an_unsupported_template_are_found():
    assert mentioned("{{ value_json.a.split() ~ value_json['b'][0] }}") == [("a",), ("b", 0)]


PARTS = [
    *("value", "value_json", "value_json.a", "1", "0.5", "1e999", "'x'", "none", "(", ")", "["),
    *("]", ".", ",", "=", "+", "-", "*", "/", "**", "<", "if", "else", "not", "and", "is defined"),
    *("| int", "| round", "| float", "| default", "| bitwise_and", "int(", "default(", "base="),
    *("{", "}", ":", "in", ".split()", "[0]", "[1]", "| replace", "('x', 1)", "iif(", "| iif"),
    *("(value)", "(1e999)", "('x')", "()", ".get(", "}}", "{%", "%}", "²"),
]


@settings(max_examples=300)
@given(st.lists(st.sampled_from(PARTS), max_size=7), st.sampled_from(["1", "x", "[1]", PAYLOAD]))
def test_no_template_raises(parts, payload):
    found = read_template(f"{{{{ {' '.join(parts)} }}}}")
    if isinstance(found, Template):
        assert not (found.makes_words and found.keeps_scale)
        assert isinstance(found.render(payload), str)
