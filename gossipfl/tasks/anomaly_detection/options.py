"""The options of anomaly detection."""

from typing import TYPE_CHECKING, Final, Literal

from attrs import evolve, frozen

from gossipfl.common.options import switch
from gossipfl.common.toml import setting
from gossipfl.tasks.options import TaskOptions

if TYPE_CHECKING:
    from gossipfl.data.schema_inference.choices import Choices
    from gossipfl.data.windows import Windowing

# Number of rows from which the next one is forecast.
WINDOW: Final = 10


@frozen(kw_only=True)
class Options(TaskOptions):
    """See `TaskOptions`."""

    anomalies: bool = switch(
        "Anomaly detection, without a target: forecast all columns of measurements from the "
        f"{WINDOW} rows before, or from --window rows. The data should show normal operation. "
        "Vibration and sound are judged as whole windows."
    )
    judge: Literal["levels", "changes"] | None = setting(
        None,
        "What --anomalies scores: the readings, or only their changes from row to row.  [default: "
        "levels, unless a file of under two days shows little of their range]",
    )

    rare: Literal["normal", "faults"] | None = setting(
        None,
        "Whether --anomalies treats rare, extreme readings in the training data as normal or as "
        "faults.  [default: normal if they recur like a state of the machine]",
    )

    def choices(self, default: "Choices") -> "Choices":
        if not self.anomalies:
            return evolve(default, anomalies="")
        return evolve(default, anomalies=self.judge or "auto", rare=self.rare or "")

    def windowing(self, default: "Windowing") -> "Windowing":
        return type(default)(length=WINDOW if default.length == 1 else default.length, horizon=1)
