#!/bin/sh
# A download of Home Assistant's history becomes a model that predicts a thermostat's next setpoint.
#
#     sh home-assistant.sh
#
# With your own history.csv, omit the first command. docs/guides/thermostat.md shows how to download
# it, how several homes train together, and how an automation uses the prediction.
set -eu

# Five weeks of a simulated home, in the form that Home Assistant lets you download.
python3 - <<'PYTHON'
from gossipfl.data.datasets.homes import make_homes, write_history

(home,) = make_homes(1, 5, 3)  # homes, weeks, random seed
with open("history.csv", "w") as file:
    write_history(home, file)
PYTHON

# One row for each hour, from a log with one row for each change.
gossipfl data homeassistant history.csv --climate climate.hall \
    --entity outdoor=sensor.outdoor_temperature --entity people=zone.home -o home.csv
head -3 home.csv

# The room's temperature and the mode follow from the setpoint, so they are no inputs.
gossipfl train --data home.csv --target setpoint --without temperature --without mode \
    --predict value --clock day --clock week --output thermostat.model

echo "Setpoint in the next hour:"
sed "\$s/^[^,]*/2025-02-17T00:00:00Z/" home.csv > next.csv
gossipfl predict next.csv --model thermostat.model | tail -1
