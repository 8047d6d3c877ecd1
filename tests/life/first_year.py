"""Takes a cluster through its first year, on real logs. See scripts/lab/first-year."""

import gzip
import json
import sys
from pathlib import Path

from tests.life import events
from tests.life.computers import Computer, open_site
from tests.loopback.computers import until

# The share of each log that is kept for the errors.
LATER = 0.2


def give_rows(computer: Computer, log: Path) -> Computer:
    content = gzip.decompress(log.read_bytes()) if log.suffix == ".gz" else log.read_bytes()
    header, *rows = content.decode().splitlines()
    cut = round(len(rows) * (1 - LATER))
    for name, part in (("rows.csv", rows[:cut]), ("later.csv", rows[cut:])):
        (computer.home / name).write_text("\n".join([header, *part, ""]))
    return computer


def report(step: str, target: str, *devices: Computer) -> None:
    """Waits until each device has made further rounds and exchanges."""

    def progress(device: Computer) -> tuple[int, int]:
        status = device.status()
        return status["rounds"], sum(each["exchanges"] for each in status["neighbours"])

    print(step, flush=True)
    for device in devices:
        before = progress(device)
        until(lambda d=device, was=before: all(map(int.__gt__, progress(d), was, strict=False)))
        scores = json.loads(device.run("gossipfl evaluate later.csv --json"))["targets"][target]
        linked = ", ".join(sorted(device.neighbours()))
        print(f"  {device.name}: error {scores['rmse']:.4g} on later rows; linked to {linked}")


def main(target: str, *logs: Path) -> None:
    with open_site() as site:
        names = "north", "south", "west"
        first, *others = (give_rows(site.add(name), logs[at]) for at, name in enumerate(names))
        events.begin(target, first, *others)
        report("Three devices begin as in README", target, first, *others)

        backup = events.back_up(first)
        events.destroy(first)
        first = give_rows(site.add("north"), logs[0])
        events.replace_first(first, backup, target)
        report("The first one is destroyed, and replaced from the backup", target, first, *others)

        far = give_rows(site.add("coast"), logs[3])
        events.add_second_site(site, first, site.add("server"), far)
        report("A second site joins through a seed", target, first, *others, far)

        events.add_chip(first, first, "later.csv")
        first.wait_for("exchange 5", "chip")
        report("A chip joins through a gateway", target, first, *others, far)
        print("  chip:", first.printed("chip").splitlines()[-1])


if __name__ == "__main__":
    if len(sys.argv) != 6:
        sys.exit("Usage: scripts/lab/first-year TARGET LOG LOG LOG LOG")
    main(sys.argv[1], *map(Path, sys.argv[2:]))
