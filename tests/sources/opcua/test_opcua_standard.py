"""Units, structures and status codes, as OPC 10000 defines them."""

import pytest

pytest.importorskip("asyncua")

from asyncua import ua

from gossipfl.sources.opcua.browsing import Variable
from gossipfl.sources.opcua.data_types import Types
from gossipfl.sources.opcua.units import unit_in
from gossipfl.sources.opcua.values import readings_of, status_of

UNECE = "http://www.opcfoundation.org/UA/units/un/cefact"


@pytest.mark.parametrize(
    ("namespace", "code", "shown", "unit"),
    [
        (UNECE, b"P1", "% or pct", "%"),
        (UNECE, b"CEL", None, "°C"),
        (UNECE, b"DD", "Grad", "°"),
        (UNECE, b"MAR", "kvar", "Mvar"),  # The foundation's table has this wrong text.
        (UNECE, b"FAR", "F", "farad"),
        (UNECE, b"C62", "1", ""),
        (UNECE, b"M88", "t/mo", "t/mo"),
        (UNECE, b"M88", None, "UNECE M88"),
        ("urn:vendor", b"CEL", "bar", "bar"),
        (None, b"CEL", None, "°C"),
        (None, b"", None, None),
    ],
)
def test_the_code_of_a_unit_counts_before_its_text(namespace, code, shown, unit):
    stated = ua.EUInformation(namespace, int.from_bytes(code), ua.LocalizedText(shown))
    assert unit_in(stated) == unit


@pytest.mark.parametrize(
    ("value", "readings"),
    [
        (ua.ThreeDVector(1.0, 2.0, 3.0), {"v.X": 1, "v.Y": 2, "v.Z": 3}),
        (ua.XVType(50.0, 3.0999999046325684), {"v.X": 50, "v.Value": 3.1}),
        ([ua.RationalNumber(1, 4)], {"v.0.Numerator": 1, "v.0.Denominator": 4}),
        (
            ua.ThreeDFrame(ua.ThreeDCartesianCoordinates(1.0), ua.ThreeDOrientation(C=2.0)),
            {f"v.CartesianCoordinates.{axis}": float(axis == "X") for axis in "XYZ"}
            | {f"v.Orientation.{axis}": 2.0 * (axis == "C") for axis in "ABC"},
        ),
        (ua.EUInformation(UnitId=4408652), "describes its object"),
    ],
)
def test_a_structure_of_the_standard_gives_its_fields(value, readings):
    found = ua.DataValue(ua.Variant(value, ua.VariantType.ExtensionObject))
    assert readings_of(Variable("v", ua.NodeId(1)), found, Types(), 32) == readings


@pytest.mark.parametrize(
    ("name", "is_valid"),
    [
        *(("Good", True), ("GoodLocalOverride", True), ("GoodNoData", False)),
        *(("UncertainLastUsableValue", False), ("BadSensorFailure", False)),
    ],
)
def test_a_status_keeps_its_meaning_beside_the_bits_of_a_limit(name, is_valid):
    status = ua.StatusCode(getattr(ua.StatusCodes, name) | 0x0600)
    assert status_of(ua.DataValue(ua.Variant.from_python(1.0), status)) == (
        "" if is_valid else name
    )


def test_a_field_of_a_derived_type_is_a_reading():
    value = ua.AggregateFilterResult(RevisedProcessingInterval=250.0)  # a Duration
    found = ua.DataValue(ua.Variant(value, ua.VariantType.ExtensionObject))
    readings = readings_of(Variable("v", ua.NodeId(1)), found, Types(), 32)
    assert readings["v.RevisedProcessingInterval"] == 250
