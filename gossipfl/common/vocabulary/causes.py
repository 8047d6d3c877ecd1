"""Does a column explain what a machine does, as the weather and a set point do?"""

from typing import Final

from gossipfl.common.vocabulary.names import has_part, has_word

names_weather: Final = has_word(
    r"amb|ambient|outdoors?|outside|exterior|weather|oat|oa temp\w*|irradia\w+|insolation|ghi|poa"
    r"|(?:solar|global) radiation|wind|windspeed|ws|gusts?|rain|rainfall|precip|precipitation"
    r"|au(?:ss|ß)en\w*|umgebung\w*|wetter|\w*einstrahlung|windgeschwindigkeit|regen|buiten\w*"
)
names_demand: Final = has_word(
    r"set ?points?|set ?temp\w*|setpt|stpt|sp|target|desired|commanded|command|cmd|demand"
    r"|occupancy|occupied|soll\w*|\w+soll|\w*sollwert"
)
# Of the settings of a device, these are also readings.
names_setpoint: Final = has_part(r"set ?point|target|(?:^|system |hvac |operating )mode$")
