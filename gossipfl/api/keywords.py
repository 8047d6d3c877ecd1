"""The options of the public names, for editors and type checkers.

`scripts/reference` makes this file from the specs.
"""

from collections.abc import Mapping, Sequence
from os import PathLike
from typing import Any, Literal, TypedDict


class _Shared0(TypedDict, total=False):
    columns: Mapping[str, object] | Sequence[str] | None
    labels: Mapping[str, object] | Sequence[str] | None
    unit: Mapping[str, object] | Sequence[str] | None
    missing: Mapping[str, object] | Sequence[str] | None
    separator: Any
    decimal: Literal[".", ","] | None
    encoding: Any
    header: int | None
    sheet: Any
    day_first: bool | None
    time_zone: Any
    rate: float | None
    where: Mapping[str, object] | Sequence[str] | None


class _Shared1(TypedDict, total=False):
    ahead: int | None
    known: Any
    anomalies: bool | None
    judge: Literal["levels", "changes"] | None
    rare: Literal["normal", "faults"] | None
    environment: Any
    discount: float | None
    plugin: Any
    column: Any
    without: Any
    predict: Literal["value", "class"] | None
    window: int | None
    stride: int | None
    window_label: Literal["last", "majority"] | None
    horizon: int | None
    clock: Literal["day", "week", "year"] | Sequence[Literal["day", "week", "year"]] | None
    every: float | None
    kind: Any
    increase: Any
    fill: Any
    hidden: int | Sequence[int] | None
    linear: bool | None
    loss_function: Any
    standardise: Any
    basis: Any
    front_end: Literal["full", "small", "none"] | None
    pieces: int | None
    history: bool | None
    quantise: Literal["none", "int8"] | None
    optimizer: Literal["sgd", "adam", "adamw", "ridge"] | None
    learning_rate: float | None
    schedule: Any
    warmup_steps: int | None
    momentum: float | None
    nesterov: bool | None
    batch_size: int | None
    local_steps: int | None
    weight_decay: float | None
    clip_norm: float | None
    proximal: float | None
    class_weights: Any
    private: Any
    private_steps: int | None
    fine_tune: int | None


class _Shared2(TypedDict, total=False):
    seed: int | None


class _Shared3(TypedDict, total=False):
    target: Any


class _Shared4(TypedDict, total=False):
    model: Any


class _Shared5(TypedDict, total=False):
    false_events: float | None
    role: Mapping[str, object] | Sequence[str] | None


class _Shared6(TypedDict, total=False):
    renew_s: float | None
    repair_s: float | None
    mixing: Literal["own", "metropolis", "uniform", "samples"] | None
    interval_s: float | None
    resend_s: float | None
    speed_spread: float | None
    own_validation: float | None
    attackers: float | None
    evaluate_every: int | None
    latency_s: float | None
    latency_spread: float | None
    jitter_s: float | None
    bandwidth: float | None
    loss: float | None
    duplication: float | None
    partition: Any
    group: Any
    test: Any
    held_back: float | None
    baseline: Any
    selection: Any
    churn: Any
    away_s: float | None
    faults: str | PathLike[str] | None
    bytes_per_day: int | None
    max_message_bytes: int | None
    group_size: int | None
    keep_ratio: float | None
    exchange_basis: Any
    privacy: Any
    secure_aggregation: bool | None
    trust: Literal["closed", "open"] | None
    start: Any
    train: Any


class _Shared7(TypedDict, total=False):
    epochs: int | None
    validation: float | None
    patience: int | None
    models: int | None
    start: str | PathLike[str] | None
    test: str | PathLike[str] | None
    output: str | PathLike[str] | None


class _Shared8(TypedDict, total=False):
    rounds: int | None


class _Shared9(TypedDict, total=False):
    rule: Any
    attack: Any
    topology: Any
    scheme: Any


class LoadOptions(_Shared0, total=False):
    pass


class ReadOptions(_Shared0, _Shared1, _Shared2, _Shared4, total=False):
    pass


class TrainOptions(_Shared0, _Shared1, _Shared2, _Shared3, _Shared5, _Shared7, total=False):
    rounds: int | None


class CompareDevicesOptions(
    _Shared0, _Shared1, _Shared2, _Shared3, _Shared4, _Shared5, _Shared7, total=False
):
    pass


class ReplayOptions(_Shared0, _Shared1, _Shared2, _Shared3, _Shared4, _Shared5, total=False):
    pass


class SimulateOptions(_Shared0, _Shared1, _Shared2, _Shared3, _Shared6, _Shared8, total=False):
    pass


class CompareOptions(
    _Shared0, _Shared1, _Shared3, _Shared4, _Shared6, _Shared8, _Shared9, total=False
):
    pass


class EstimatorOptions(
    _Shared0, _Shared1, _Shared2, _Shared3, _Shared4, _Shared6, _Shared9, total=False
):
    pass


class NodeOptions(_Shared0, _Shared5, total=False):
    data: Any
    machine: Any
    row_s: float | None
    recording_mb: float | None
    anomalies: bool | None
    target: Any
    ahead: int | None
    without: Any
    hidden: int | Sequence[int] | None
    privacy: Any
    secure_aggregation: bool | None
    flower: Any
    numpy_client: Any
    sklearn: Any
    torch: Any
    environment: Any
    explore: bool | None
    step_timeout_s: float | None
    run_config: Any
    node_config: Any
    listen: Any
    listen_web: Any
    peer: Any
    web_authority: str | PathLike[str] | None
    mdns: bool | None
    interface: Any
    hints: bool | None
    advertise: Any
    page: Any
    page_password_file: str | PathLike[str] | None
    page_url: Any
    pictures_mb: float | None
    hide_predictions: bool | None
    require: Any
    allow_downgrade: bool | None
    unused_rows: bool | None
    preset: Any
    view: int | None
    view_max: int | None
    topology: Any
    selection: Any
    rule: Any
    scheme: Any
    interval_s: float | None
    bytes_per_day: int | None
    max_message_bytes: int | None
    fallback_below: int | None
    fallback_after_s: float | None
    fallback_return_s: float | None
    prefer_seed: bool | None
    settle_s: float | None
    resend_s: float | None
    handshake_timeout_s: float | None
    probe_interval_s: float | None
    probe_timeout_s: float | None
    suspicion: int | None
    shuffle_interval_s: float | None
    members_max: int | None
    alarm: Any
    alarm_url: Any
    alarm_receiver: Any
    alarm_repeat_interval: Any
    alarm_group_wait: Any
    alarm_quiet_hours: Any
    alarm_hide_values: bool | None
    alarm_command: Any
    silence: Any
    sure: float | None
    mqtt: Any
    mqtt_user: Any
    mqtt_password_file: str | PathLike[str] | None
    mqtt_authority: str | PathLike[str] | None
    mqtt_plain: bool | None
    checkpoint_interval_s: float | None
    validation: float | None
    rows_max: int | None
    newest_rows: int | None
    own_offsets: bool | None
    share_summaries: bool | None
    forget_before: Any
    folder_interval_s: float | None
    drift_warning: float | None
    lateness_interval_s: float | None
    rounds: int | None
    stop_after: int | None
    train_when: Any
    seed: int | None
