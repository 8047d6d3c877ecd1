"""The sentence at the top of the page."""

import time
from collections.abc import Iterator

import pytest
from attrs import evolve

from gossipfl.fleet.view import (
    Alarm,
    Condition,
    DeviceView,
    FleetView,
    Silence,
    Silent,
    sort_devices,
)
from gossipfl.monitoring.page.sentence import describe_fleet, make_headline
from gossipfl.tasks.live.predictions import LastingChange, Prediction
from gossipfl.tasks.teaching.labels import Fault
from tests.monitoring.page.standin import DAY_S, NOW_S, make_device, make_prediction

LEARNING, RESTING, SERVING = Condition.LEARNING, Condition.RESTING, Condition.SERVING
SILENT, TROUBLED, ALONE = Condition.SILENT, Condition.TROUBLED, Condition.ALONE


@pytest.fixture(autouse=True)
def greenwich(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    with monkeypatch.context() as changed:
        changed.setenv("TZ", "UTC")
        time.tzset()
        yield
    time.tzset()


def without_well(view: FleetView) -> str:
    return evolve(make_headline(view), well="").text


def many(count: int, condition: Condition = LEARNING) -> list[DeviceView]:
    return [make_device(f"{condition}-{number}", condition) for number in range(count)]


def silent(name: str, days: float) -> DeviceView:
    return make_device(name, SILENT, heard_s=NOW_S - days * DAY_S)


@pytest.mark.parametrize(
    ("devices", "sentence"),
    [
        ([], "No device has been seen yet."),
        ([make_device("attic")], "attic is well."),
        (many(2), "Both devices are well."),
        ([make_device("attic", Condition.WAITING)], "attic has not begun to learn."),
        (
            [*many(2), make_device("pi", Condition.WAITING)],
            "pi has not begun to learn. 2 of 3 devices are well.",
        ),
        (many(40), "All 40 devices are well."),
        (
            many(3, RESTING),
            "All 3 devices are well. resting-0, resting-1 and resting-2 have paused training.",
        ),
        (many(1, SERVING), "serving-0 is well."),
        ([*many(3), *many(2, SERVING)], "All 5 devices are well."),
        ([*many(4), *many(1, RESTING)], "All 5 devices are well. resting-0 has paused training."),
        (
            [*many(1), make_device("pi", Condition.WAITING, problem="Not seen.")],
            "pi: Not seen. 1 of 2 devices is well.",
        ),
        ([silent("attic", 7)], "attic is silent: not seen from here since 15 December."),
        ([make_device("attic", SILENT, heard_s=None)], "attic is silent."),
        (
            [*many(38), silent("attic", 2), silent("shed", 2.1)],
            "attic and shed are silent: not seen from here since Sunday. "
            "38 of 40 devices are well.",
        ),
        (
            [*many(2), silent("attic", 0.1), silent("shed", 1)],
            "attic and shed are silent. 2 of 4 devices are well.",
        ),
        (
            [silent("attic", 0.25), make_device("pc", ALONE)],
            "attic is silent: not seen from here since 08:05. pc: alone.",
        ),
        (
            [*many(6), *many(1, RESTING), *many(5, TROUBLED)],
            "troubled-0, troubled-1 and 3 others: troubled. 7 of 12 devices are well.",
        ),
        (
            [*many(2), silent("shed", 1)],
            "shed is silent: not seen from here since yesterday. 2 of 3 devices are well.",
        ),
    ],
)
def test_the_state_of_a_fleet_is_one_sentence(devices: list[DeviceView], sentence: str) -> None:
    view = FleetView(cluster="home", now_s=NOW_S, devices=sort_devices(devices))
    assert describe_fleet(view) == sentence


CLOGGED_S = NOW_S - 3.9 * 3600  # 10:11
HOSTILE = "\x1b[2J<b>clogged</b>\u202e" + "x" * 200


def pump(number: int, label: str, since_s: float | None = None, **fields: object) -> DeviceView:
    says = (make_prediction(label, since_s),)
    return make_device(f"pump{number}", **{"predictions": says, **fields})


def pumps(*labels: str) -> list[DeviceView]:
    return [pump(number, label) for number, label in enumerate(labels, 1)]


def judged(
    number: int, label: str | None = "normal", since_s: float | None = None, column: str = ""
) -> DeviceView:
    says = Prediction(target="condition", label=label, since_s=since_s, learnt=1.0, column=column)
    return make_device(f"pump{number}", predictions=(says,))


def unsure(number: int) -> DeviceView:
    says = Prediction(target="state", label=None, share=0.6)
    return make_device(f"pump{number}", predictions=(says,))


def valued(name: str, value: float | None) -> DeviceView:
    says = Prediction(target="temperature (°C)", value=value, unit="°C")
    return make_device(name, predictions=(says,))


def labelled(number: int, *labels: str) -> DeviceView:
    targets = zip(("leak", "wear"), labels, strict=True)
    says = tuple(
        Prediction(target=target, label=label, since_s=NOW_S - DAY_S) for target, label in targets
    )
    return make_device(f"pump{number}", predictions=says)


@pytest.mark.parametrize(
    ("devices", "sentence"),
    [
        (
            [*pumps("ok", "ok"), pump(3, "clogged", CLOGGED_S), pump(4, "ok")],
            "pump3 is clogged since 10:11. 3 of 4 pumps are ok.",
        ),
        (pumps("ok"), "pump1 is ok."),
        (
            [unsure(1), pump(2, "ok"), pump(3, "ok")],
            "2 pumps are ok, pump1 is in an unclear state.",
        ),
        ([unsure(1), unsure(2)], "Both pumps are in an unclear state."),
        (
            [judged(1), judged(2), judged(3, "unusual", CLOGGED_S, "pressure")],
            "pump3 is unusual in pressure since 10:11. 2 of 3 pumps are normal.",
        ),
        ([judged(1, None), judged(2, None)], "Both pumps are learning what is normal."),
        (
            [
                pump(1, "clogged", NOW_S - 5 * DAY_S, reading_s=NOW_S - 4 * DAY_S),
                *(pump(number, "ok", reading_s=NOW_S - 9 * DAY_S) for number in (2, 3)),
            ],
            "2 pumps were ok on 13 December, pump1 was clogged on Friday.",
        ),
        (pumps("ok", "ok"), "Both pumps are ok."),
        (pumps(*["ok"] * 40), "All 40 pumps are ok."),
        (pumps("ok", "clogged", "clogged"), "pump2 and pump3 are clogged. pump1 is ok."),
        ([*pumps("ok", "ok"), make_device("pump3")], "2 of 3 pumps are ok."),
        ([*pumps("ok", "ok"), make_device("seed", SERVING)], "Both pumps are ok."),
        (
            [*pumps("ok", "ok"), silent("pump3", 2)],
            "pump3 is silent: not seen from here since Sunday. 2 of 3 pumps are ok.",
        ),
        (
            [*pumps("ok", "ok"), pump(3, "clogged", CLOGGED_S, condition=TROUBLED)],
            "pump3 is clogged since 10:11. pump3: troubled. 2 of 3 pumps are ok.",
        ),
        (
            pumps("ok", "ok", "ok", "off", "off", "clogged", "cavitation", "worn", "dry"),
            "pump6 is clogged, pump7 shows cavitation, 2 are in other states. "
            "3 pumps are ok, pump4 and pump5 are off.",
        ),
        (
            [pump(1, "ok"), make_device("attic", predictions=(make_prediction("ok"),))],
            "Both devices are ok.",
        ),
        (
            [make_device(x, device="pi", predictions=(make_prediction("ok"),)) for x in "ab"],
            "Both machines are ok.",
        ),
        (pumps("0", "0", "1"), "pump1 and pump2 have state 0, pump3 has state 1."),
        (
            [labelled(1, "0", "0"), labelled(2, "0", "0"), labelled(3, "1", "0")],
            "pump1 and pump2 have no label, pump3 has leak.",
        ),
        (
            [valued("attic", 18.234), valued("bath", 23.1), valued("hall", None)],
            "3 devices predict 18.2 to 23.1 °C for temperature.",
        ),
        ([valued("attic", 21.0)], "attic predicts 21.0 °C for temperature."),
        ([valued("attic", None)], ""),
        (pumps(HOSTILE), f"pump1 has state <b>clogged</b>{'x' * 25}…."),
    ],
)
def test_machines_that_need_attention_come_first(devices: list[DeviceView], sentence: str) -> None:
    states = "clogged", "off", "ok"
    shown = sort_devices(devices)
    view = FleetView(cluster="home", now_s=NOW_S, devices=shown, classes=states)
    assert without_well(view) == sentence


def test_values_of_past_days_are_summed_up_only_for_a_single_device() -> None:
    old = [evolve(valued(f"pi{x}", x), reading_s=NOW_S - x * 86_400) for x in (3, 4)]

    def describe(*devices: DeviceView) -> str:
        return without_well(FleetView(cluster="home", now_s=NOW_S, devices=devices))

    assert describe(*old) == ""
    assert describe(*old, valued("attic", 21.0)) == "attic predicts 21.0 °C for temperature."
    assert ", from rows of " in describe(old[0])


def test_classes_that_describe_no_machine_follow_their_target() -> None:
    view = FleetView(cluster="home", now_s=NOW_S, devices=tuple(pumps("walk", "walk", "lie")))
    assert without_well(view) == "pump1 and pump2 have state walk, pump3 has state lie."


def test_alarms_come_first() -> None:
    clogged = (Alarm(rule="clogged for 10 min", since_s=CLOGGED_S),)
    devices = [*pumps("ok", "ok"), pump(3, "clogged", CLOGGED_S, alarms=clogged)]
    view = FleetView(cluster="home", now_s=NOW_S, devices=sort_devices(devices))
    assert view.devices[0].name == "pump3"
    assert describe_fleet(view) == "Alarm at pump3: clogged since 10:11. 2 of 3 pumps are ok."


def test_silence_comes_before_faults_and_alarms() -> None:
    devices = (
        pump(1, "ok", fault=Fault(word="leak", is_sure=True, since_s=CLOGGED_S)),
        pump(2, "clogged", alarms=(Alarm(rule="clogged", since_s=CLOGGED_S),)),
        pump(3, "ok", silences=(Silence(Silent.ROWS, CLOGGED_S),)),
    )
    said = describe_fleet(FleetView(cluster="home", now_s=NOW_S, devices=devices))
    assert said.index("Silence at pump3") < said.index("leak") < said.index("Alarm at pump2")


def test_each_alarm_is_named_once() -> None:
    rules = [*(f"temperature > {each}" for each in range(9)), "temperature > 0 for 5 min"]
    alarms = tuple(Alarm(rule=rule, since_s=CLOGGED_S) for rule in rules)
    view = FleetView(cluster="home", now_s=NOW_S, devices=(pump(1, "ok", alarms=alarms),))
    sentences = [f"Alarm at pump1: temperature > {each} since 10:11." for each in range(9)]
    assert describe_fleet(view) == " ".join(sentences)


def room(name: str, *predictions: Prediction, **fields: object) -> DeviceView:
    return make_device(name, predictions=predictions, device="pi1", **fields)


POWER = Prediction(target="power", value=369.0)
NORMAL = Prediction(target="condition", label="normal", learnt=1.0)
UNUSUAL = Prediction(target="condition", label="unusual", learnt=1.0, column="air")
ICED, ALIKE = (
    Fault(word="iced", is_sure=each, since_s=NOW_S - 2 * DAY_S) for each in (True, False)
)
ALARMS = tuple(Alarm(rule=each, since_s=NOW_S) for each in ("unusual for 5 min", "Iced"))


@pytest.mark.parametrize(
    ("odd", "sentence"),
    [
        (room("room3", POWER, UNUSUAL), "room3 is unusual in air. 2 of 3 rooms are normal."),
        (
            room("room3", UNUSUAL, make_prediction("cavitation"), POWER),
            "room3 shows cavitation. 2 of 3 rooms are normal.",
        ),
        (
            room("room3", UNUSUAL, fault=ICED, alarms=ALARMS),
            "room3: iced since Sunday. 2 of 3 rooms are normal.",
        ),
        (
            room("room3", UNUSUAL, fault=ALIKE),
            "room3 is unusual since Sunday, looks like iced. 2 of 3 rooms are normal.",
        ),
        (room("room3", NORMAL, condition=ALONE), "pi1: alone. All 3 rooms are normal."),
    ],
)
def test_a_machine_with_several_tasks_is_described_by_the_worst(odd, sentence):
    calm = [room(name, POWER, make_prediction("ok"), NORMAL) for name in ("room1", "room2")]
    view = FleetView(cluster="cold", now_s=NOW_S, devices=(*calm, odd))
    assert describe_fleet(view) == sentence


def test_normal_has_no_start_and_a_column_no_unit():
    normal = Prediction(target="condition", label="normal", learnt=1.0, since_s=NOW_S - DAY_S)
    iced = evolve(normal, label="unusual", column="coil [°C]", since_s=NOW_S - 3600)
    learning = Prediction(target="condition", learnt=0.5)
    said = enumerate((learning, learning, normal, iced), 1)
    rooms = [make_device(f"room{number}", predictions=(each,)) for number, each in said]
    assert describe_fleet(FleetView(cluster="cold", now_s=NOW_S, devices=tuple(rooms))) == (
        "room4 is unusual in coil since 13:05. "
        "2 rooms are learning what is normal, room3 is normal."
    )


HIGHER = LastingChange(column="flow", way="higher", since_s=NOW_S - 3 * DAY_S)


@pytest.mark.parametrize(
    ("fields", "sentence"),
    [
        ({"is_young": True}, "pump is normal so far (still unsure)."),
        (
            {"changes": (HIGHER,)},
            "At pump, flow has been higher since Saturday.",
        ),
        (
            {"changes": (HIGHER,), "label": "unusual", "column": "air"},
            "pump is unusual in air. At pump, flow has been higher since Saturday.",
        ),
    ],
)
def test_a_young_or_changed_machine_is_not_just_normal(fields, sentence) -> None:
    says = evolve(Prediction(target="condition", label="normal", learnt=1.0), **fields)
    devices = (make_device("pump", predictions=(says,)),)
    assert without_well(FleetView(cluster="home", now_s=NOW_S, devices=devices)) == sentence


def test_a_fault_that_is_hardly_likelier_than_another_class_is_called_a_guess() -> None:
    says = evolve(make_prediction("clogged"), share=0.49)
    devices = (make_device("pump", predictions=(says,)),)
    view = FleetView(cluster="home", now_s=NOW_S, devices=devices, classes=("ok", "clogged"))
    assert describe_fleet(view) == "pump is clogged (only a guess)."
