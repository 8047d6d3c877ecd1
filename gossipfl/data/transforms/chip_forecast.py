"""What microcontrollers agree on to forecast their own sensor; see the firmware's forecast.h."""

from typing import Final

from attrs import frozen

from gossipfl.errors import ConfigError

# The inputs that the firmware computes, in its order. They and the target are in typical changes.
#   last step, last change   the changes in the last step, and in the last four
#   above mean               the mean of the changes since each of the last 96 steps, divided by 4
#   own trend                the last step, times the factor that best predicts the targets from it
#   usual ...                the mean of target, last step and last change at this time on six days
#   above usual              the mean of the changes since this time on these days, divided by 4
# Unknown inputs are 0.
INPUTS: Final = (
    *("last step", "last change", "above mean", "own trend"),
    *("usual next change", "usual step", "usual change", "above usual"),
)
# The firmware keeps four readings for the time ahead, and a day is a whole number of such steps.
FOUR_DAYS_S: Final = 4 * 86_400
AHEAD_MIN_S = 60
AHEAD_MAX_S = 43_200
# Float32 then tells the firmware's 65,535 levels apart, and squared errors stay within its range.
RELATIVE_SPAN_MIN = 0.01
SPAN_MIN = 1e-6
READING_MAX = 1e12
TEXT_MAX: Final = 40


@frozen(kw_only=True)
class ChipForecast:
    """sensor: what is measured. low, high: other readings are faults. Raises ConfigError."""

    sensor: str
    unit: str
    low: float
    high: float
    ahead_s: int

    def __attrs_post_init__(self) -> None:
        texts = (self.sensor, self.unit)
        if not self.sensor or not all(x.isprintable() and len(x) <= TEXT_MAX for x in texts):
            raise ConfigError(
                f"a sensor needs a name; name and unit have at most {TEXT_MAX} printable characters"
            )
        if not -READING_MAX <= self.low < self.high <= READING_MAX:
            raise ConfigError(
                f"a range is the lowest and then the highest reading, each at most "
                f"{READING_MAX:g} in size, not {self.low:g} {self.high:g}"
            )
        if self.high - self.low < max(SPAN_MIN, RELATIVE_SPAN_MIN * max(-self.low, self.high)):
            raise ConfigError(
                f"the range {self.low:g} to {self.high:g} is too narrow for the numbers of a chip: "
                "widen it, or subtract a constant from the readings"
            )
        if not AHEAD_MIN_S <= self.ahead_s <= AHEAD_MAX_S or FOUR_DAYS_S % self.ahead_s:
            raise ConfigError(
                "chips forecast 1 minute to 12 hours ahead, and four days must be a multiple of "
                "that time: choose minutes such as 5, 15, 30, 60 or 180"
            )

    @property
    def power_on(self) -> float | None:
        """What a DS18B20 reads after it has lost power. None if the unit is of something else."""
        from gossipfl.data.cells.units import find_unit

        return {"": 85.0, "°C": 85.0, "°F": 185.0}.get(find_unit(self.unit))

    def describe(self) -> str:
        """Such as "temperature in °C, 60 minutes ahead"."""
        unit = f" in {self.unit}" if self.unit else ""
        minutes = self.ahead_s / 60
        return f"{self.sensor}{unit}, {minutes:g} minute{'s' * (minutes != 1)} ahead"
