"""The metrics of a cluster in the text format 0.0.4 of Prometheus.

https://prometheus.io/docs/instrumenting/exposition_formats/
"""

import math
from collections.abc import Callable, Iterator, Mapping
from typing import Final

from attrs import frozen

from gossipfl.fleet.view import Condition, DeviceView, FleetView, Silent, by_device
from gossipfl.tasks.live.predictions import Prediction

CONTENT_TYPE: Final = "text/plain; version=0.0.4; charset=utf-8"


# By the texts of the labels.
Values = dict[tuple[str, ...], float | None]


def _alarms(device: DeviceView) -> Values:
    present = {alarm.rule for alarm in device.alarms}
    return {(rule,): int(rule in present) for rule in device.alarm_rules}


def _silences(device: DeviceView) -> Values:
    silent = {each.source for each in device.silences}
    is_known = device.tells_silence or bool(silent)
    return {(source.value,): int(source in silent) for source in Silent if is_known}


def _predictions(device: DeviceView) -> tuple[Prediction, ...]:
    """None without new rows, so that graphs show a gap instead of the last value."""
    return () if any(each.source is Silent.ROWS for each in device.silences) else device.predictions


def _classes(device: DeviceView) -> Values:
    return {
        (each.target, each.label): 1.0 if each.share is None else each.share
        for each in _predictions(device)
        if each.label
    }


def _level(device: DeviceView) -> Values:
    levels = [each.level for each in _predictions(device) if each.level is not None]
    return {(): levels[0]} if levels else {}


def _gain_errors(device: DeviceView) -> Values:
    gain = device.gain
    return {} if gain is None else {("together",): gain.together, ("alone",): gain.alone}


def _savings(device: DeviceView) -> Values:
    gain = device.gain
    if gain is None:
        return {}
    return {("estimate",): gain.saving, ("least",): gain.least, ("most",): gain.most}


def _helped_rows(device: DeviceView) -> Values:
    helped = device.gain.helped if device.gain else None
    return {} if helped is None else {("early",): helped.early, ("spared",): helped.spared}


@frozen
class Metric:
    """A family of samples with one or several values for each device.

    name: ends with `_total` for a counter. All others are gauges.
    values: the values of a device, or the name of its field with the only one.
    lasting: still true when the device is silent. Of other metrics, a silent device has no
        samples, so graphs show a gap instead of its last value.
    of_machine: if a device has several machines, each has samples with the label `machine`.
    """

    name: str
    help: str
    values: Callable[[DeviceView], Values] | str
    labels: tuple[str, ...] = ()
    lasting: bool = False
    of_machine: bool = False


METRICS: Final = (
    Metric(
        "gossipfl_last_seen_timestamp_seconds",
        "Unix time of the last sign of life.",
        "heard_s",
        lasting=True,
    ),
    Metric(
        "gossipfl_last_reading_timestamp_seconds",
        "Unix time of the newest reading.",
        "reading_s",
        lasting=True,
        of_machine=True,
    ),
    Metric(
        "gossipfl_certificate_expiry_timestamp_seconds",
        "Unix time at which the certificate ends.",
        "certificate_until_s",
        lasting=True,
    ),
    Metric("gossipfl_rounds_total", "Rounds of training.", "rounds"),
    Metric("gossipfl_exchanges_total", "Exchanges that changed the model.", "exchanges"),
    Metric(
        "gossipfl_network_bytes_total",
        "Bytes sent to and received from other members.",
        lambda device: {("sent",): device.sent_bytes, ("received",): device.received_bytes},
        ("direction",),
    ),
    Metric(
        "gossipfl_neighbours",
        "Members to which the device has links.",
        lambda device: {(): len(device.neighbours)},
    ),
    Metric(
        "gossipfl_group_waits_for",
        "1 for each device that the node's group waits for, with secure aggregation.",
        lambda device: dict.fromkeys(device.waits_for, 1),
        ("device", "reason"),
    ),
    Metric(
        "gossipfl_validation_accuracy_ratio",
        "Share of right answers, for rows that the model had not learnt from.",
        "accuracy",
    ),
    Metric(
        "gossipfl_validation_error",
        "Root mean squared error in the unit of the target, on rows that were not learnt.",
        "error",
    ),
    Metric(
        "gossipfl_error_grown",
        "Whether the error on new rows has clearly grown, 0 or 1.",
        lambda device: {(): int(device.has_grown_error)} if device.validation_rows else {},
    ),
    Metric(
        "gossipfl_gain_ratio",
        "Share of the error alone that the cluster saves: the estimate and the ends of its range.",
        _savings,
        ("bound",),
    ),
    Metric(
        "gossipfl_gain_error",
        "Error on the same rows with the cluster and alone: the share of wrong classes, or else "
        "the root mean squared error.",
        _gain_errors,
        ("learnt",),
    ),
    Metric(
        "gossipfl_gain_rows",
        "Rows on which the cluster's gain was measured, with the verdict that they allow.",
        lambda device: {(device.gain.verdict,): device.gain.rows} if device.gain else {},
        ("verdict",),
    ),
    Metric(
        "gossipfl_helped_rows",
        "Rows of anomaly detection that were judged earlier than alone, or spared an alarm.",
        _helped_rows,
        ("how",),
    ),
    Metric(
        "gossipfl_classes_from_others",
        "Classes or taught faults that the device knows only from others.",
        lambda device: {(): device.gain.classes_from_others_count} if device.gain else {},
    ),
    Metric(
        "gossipfl_ranges_from_others",
        "Ranges of readings that the device knows only from others.",
        lambda device: {(): device.gain.ranges_from_others_count} if device.gain else {},
    ),
    Metric("gossipfl_validation_loss", "Loss on validation rows.", "loss"),
    Metric(
        "gossipfl_drift_ratio",
        "Distance of new readings from the first ones, 0 to 1.",
        "drift",
        of_machine=True,
    ),
    Metric(
        "gossipfl_alarm",
        "Whether this alarm of the owner holds, 0 or 1.",
        _alarms,
        ("rule",),
        lasting=True,
        of_machine=True,
    ),
    Metric(
        "gossipfl_fault",
        "1 if the machine has the fault with this taught word, 0 if it only looks like it.",
        lambda device: {(device.fault.word,): int(device.fault.is_sure)} if device.fault else {},
        ("word",),
        of_machine=True,
    ),
    Metric(
        "gossipfl_silence",
        "Whether the device, its rows or a sensor is silent for much longer than usual, 0 or 1.",
        _silences,
        ("source",),
        lasting=True,
        of_machine=True,
    ),
    Metric("gossipfl_battery_ratio", "Charge of the battery.", "battery"),
    Metric(
        "gossipfl_prediction_ratio",
        "Probability of the class that the model predicts for the newest row.",
        _classes,
        ("target", "class"),
        of_machine=True,
    ),
    Metric(
        "gossipfl_anomaly_level",
        "How unusual the newest row is. 1 is the threshold of the device.",
        _level,
        of_machine=True,
    ),
    Metric(
        "gossipfl_predicted_value",
        "Value that the model predicts for the newest row.",
        lambda device: {(each.target, each.unit): each.value for each in _predictions(device)},
        ("target", "unit"),
        of_machine=True,
    ),
    Metric(
        "gossipfl_disk_free_bytes", "Free space where the node keeps its state.", "disk_free_bytes"
    ),
)


def write_metrics(view: FleetView) -> str:
    """All devices as one target, with the label `node`. Unknown values have no line."""
    lines = [*_members(view), *_infos(view)]
    for metric in METRICS:
        samples = [*_samples(metric, view)]
        if samples:
            lines += [*_head(metric.name, metric.help), *samples]
    return "\n".join(lines) + "\n"


def _members(view: FleetView) -> Iterator[str]:
    yield from _head("gossipfl_members", "Number of devices in each state.")
    states = [device.condition for device in by_device(view.devices)]
    for state in Condition:
        labels = {"cluster": view.cluster, "state": state.value}
        yield _sample("gossipfl_members", labels, states.count(state))


def _infos(view: FleetView) -> Iterator[str]:
    if view.devices:
        yield from _head("gossipfl_info", "State and versions of a device, as labels.")
    for device in by_device(view.devices):
        labels = {
            "node": device.name,
            "cluster": view.cluster,
            "state": device.condition.value,
            "mode": device.mode,
            "version": device.version,
            "release": device.release,
        }
        yield _sample("gossipfl_info", labels, 1)


def _samples(metric: Metric, view: FleetView) -> Iterator[str]:
    for device in view.devices if metric.of_machine else by_device(view.devices):
        if not device.is_current and not metric.lasting:
            continue
        found = metric.values
        values = {(): getattr(device, found)} if isinstance(found, str) else found(device)
        for texts, value in values.items():
            if value is not None and math.isfinite(value):
                labels = {"node": device.device or device.name, "cluster": view.cluster}
                labels["machine"] = device.name if device.device else ""
                labels |= zip(metric.labels, texts, strict=True)
                yield _sample(metric.name, labels, value)


def _head(name: str, help: str) -> tuple[str, str]:
    kind = "counter" if name.endswith("_total") else "gauge"
    return f"# HELP {name} {help}", f"# TYPE {name} {kind}"


def _sample(name: str, labels: Mapping[str, str | None], value: float) -> str:
    texts = (f'{label}="{_escaped(text)}"' for label, text in labels.items() if text)
    return f"{name}{{{','.join(texts)}}} {value!r}"


def _escaped(text: str) -> str:
    return text.replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n")
