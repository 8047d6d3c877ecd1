"""Does a name say that a sensor has measured its numbers, and what it has measured?"""

from typing import Final

from gossipfl.common.vocabulary.names import has_part, has_word

_DIRECTIONS: Final = r"\w*direction|wind ?dir|\w*richtung"

# Whole numbers with such a name are no states. A `speed` or a `level` can be one.
names_measurement: Final = has_word(
    r"temp|temperature?|setpoint|humidity|pressure|power|energy|voltage|ppm|lux|price"
    r"|consumption|verbrauch|leistung|solltemperatur"
)
# Also an abbreviation in a message.
suggests_measurement: Final = has_part(
    r"temp|hum|press|power|volt|curr|speed|energy|batt|rssi|snr|lux|wind|rain|flow|^[thpxyz]$"
)
names_temperature: Final = has_word(r"\w*temp\d*|\w*temperatur\w*|ds18\w*|dallas")
names_no_temperature: Final = has_part(
    "humid|feucht|power|watt|level|batt|speed|position|bright|percent"
)
names_power: Final = has_word(r"\w*power|watts?|\w*leistung")
may_name_energy: Final = has_part(
    r"power|energ|watt|consum|produc|generat|demand|solar|grid|electr|leistung|verbrauch"
    r"|(?<![a-z])(?:k?wh?|pv|(?<!cpu )load(?! ?(?:av|\d)))(?![a-z])"
)
names_sun: Final = has_word(
    r"solar\w*|pv\d*|photovolta\w+|sun|sunshine|sonne\w*|irradia\w+|\w*radiation|ghi|\w*strahlung"
)
# A bearing is also a part of a machine, and degrees are also those of temperatures.
may_name_angle: Final = has_word(
    rf"{_DIRECTIONS}|dir|wdir|wd|heading|bearing|azimuth|yaw|course|compass|angle|deg|\w*winkel"
)
names_direction: Final = has_word(rf"{_DIRECTIONS}|w?dir")
# It is an angle before any reading has shown that.
names_compass: Final = has_part("direction|wind ?dir|richtung|heading|azimuth")
