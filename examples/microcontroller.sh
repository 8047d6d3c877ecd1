#!/bin/sh
# A microcontroller trains with a computer, through a gateway. A process plays the microcontroller,
# with the same C library that runs on a chip. Needs make and a C compiler.
#
#     sh microcontroller.sh
set -eu
firmware=$(python3 -c 'import gossipfl.microcontrollers; print(*gossipfl.microcontrollers.__path__)')/firmware
cd "$(mktemp -d)"
export HOME="$PWD"  # keeps this cluster apart from your own

# The computer measures a saw that has never worked yet. The chip measures a drill that has.
python3 - <<'PYTHON'
import random

states = {"idle": (1.2, 0.2), "off": (0.1, 0.02), "working": (4.0, 1.5)}  # ampere, vibration
for name, weights in {"saw": (1, 1, 0), "drill": (1, 1, 1)}.items():
    rng = random.Random(name)
    classes = rng.choices(range(3), weights, k=300)
    means = [states[list(states)[number]] for number in classes]
    rows = [[round(rng.gauss(mean, 0.3 * mean), 2) for mean in row] for row in means]
    with open(f"{name}.csv", "w") as file:
        print("ampere,vibration,state", file=file)
        for row, number in zip(rows, classes):
            print(*row, list(states)[number], sep=",", file=file)
PYTHON

# The computer's node makes the cluster.
port=${PORT:-7421}
gossipfl node --data saw.csv --target state --state saw \
    --listen "127.0.0.1:$port" --no-mdns --interval-s 0.1 --events none &
saw=$!
trap "kill $saw; wait" EXIT
trap exit INT TERM
until gossipfl status --state saw >/dev/null 2>&1; do kill -0 $saw; sleep 0.5; done

# Firmware fixes classes and ranges, so the cluster first gets those of the drill.
gossipfl cluster define --like drill.csv --no-grow --yes --no-mdns

# The gateway joins with an invitation, and runs a node for the board.
gossipfl gateway enrol drill --state gateway | tee enrolled
code=$(awk '/^code/ { print $2 }' enrolled)
invitation=$(gossipfl cluster invite --role gateway --no-mdns)
gossipfl gateway admit "$invitation" --state gateway --no-mdns
gossipfl gateway run --state gateway --udp "127.0.0.1:$port" \
    --listen 127.0.0.1:0 --peer "127.0.0.1:$port" --no-mdns --interval-s 0.1 --events none &
trap "kill $saw $!; wait" EXIT
until gossipfl gateway status --state gateway >/dev/null 2>&1; do kill -0 $!; sleep 0.5; done

# The board. The computer describes the cluster to its firmware. On a real board, a function reads the
# sensors. This one has the drill's rows compiled in.
until gossipfl device header cluster.h --state saw 2>/dev/null; do kill -0 $saw; sleep 0.5; done
gossipfl device samples drill.csv rows.h --state saw
make -s -f "$firmware/ports/Makefile" OUT=. SAMPLES=rows.h CONFIG=cluster.h ./device
./device 127.0.0.1 "$port" flash "$code" | head -11  # an exchange each second

# The computer's node and the gateway's exchange about ten times a second. Let them finish.
exchanges() {
    gossipfl status --state saw --json |
        python3 -c 'import json, sys; print(json.load(sys.stdin)["exchanges"])'
}
goal=$(($(exchanges) + 50))
until [ "$(exchanges)" -ge "$goal" ]; do sleep 0.5; done

echo 'The computer judges the drill. It has learnt from the chip what "working" looks like:'
gossipfl evaluate drill.csv --state saw
