"""Does a name belong to a fast signal, such as a vibration?"""

import re
from typing import Final

from gossipfl.common.vocabulary.names import has_part, is_only

_SENSOR: Final = (
    r"(?i)(?<![a-z])(?:acc(?=el|[^a-z]|$)|gyr|magnet|gravity|orientation|baromet|compass)"
)

names_signal: Final = has_part(
    r"vib|acc|gyr|emg|ecg|eeg|ekg|audio|sound|signal|wave|\bmic|^[agm]? ?[xyz]$"
)
names_axis: Final = has_part(r"(?:\b[agm]?|acc|accel|gyro?|mag)[xyz]$")
names_sampling_rate: Final = is_only(r"(?:sampl\w* ?(?:rate|freq\w*)|rate|fs|sr|odr)(?: ?hz)?")


def sensor_in(text: str) -> str:
    """The kind of a phone's sensor that the name of a file has, such as "gyr", or ""."""
    found = re.search(_SENSOR, text)
    return found[0].lower() if found else ""
