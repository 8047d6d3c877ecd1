"""The options of forecasting."""

from typing import TYPE_CHECKING

from attrs import evolve, frozen

from gossipfl.common.options import Within
from gossipfl.common.toml import setting
from gossipfl.tasks.options import TaskOptions

if TYPE_CHECKING:
    from gossipfl.data.schema_inference.choices import Choices


@frozen(kw_only=True)
class Options(TaskOptions):
    """See `TaskOptions`."""

    ahead: int | None = setting(
        None,
        "Forecasting: number of hours, 1 to 48, for which to forecast the target, with a "
        "prediction interval. Needs times, and learns best from ten days of readings or more.",
        Within(1, 48, remedy="it counts hours; --horizon ROWS predicts one row further ahead"),
        metavar="HOURS",
    )
    known: tuple[str, ...] = setting(
        (),
        "Known covariate for --ahead: a column such as a weather forecast. Write its future values "
        "into rows with an empty target; repeatable.",
        metavar="COLUMN",
    )

    def choices(self, default: "Choices") -> "Choices":
        return evolve(default, ahead_h=self.ahead or 0, known=self.known)
