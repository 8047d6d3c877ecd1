"""A position that hardly moves stays on its device, whose own model uses it."""

import numpy as np
import pytest
import trio

from tests.simulation.cluster import until
from tests.simulation.test_lessons import ask, cluster, only_calls, schema_of, teach

__all__ = ["cluster"]  # a fixture

MUNICH = (48.137154, 11.576124)
LAGOS = (6.524379, 3.379206)
LONDON = (51.507351, -0.127758)
# 45 m in both directions.
SIDES = np.array([4e-4, 6e-4])


def drawn(rng, count, corner, sides=SIDES):
    """Readings of a robot in a garden, with the strength of the Wi-Fi there."""
    for place in rng.random((count, 2)):
        latitude, longitude = (corner + sides * place).round(7).tolist()
        readings = {"speed": round(rng.random(), 2), "latitude": latitude, "longitude": longitude}
        yield readings, round(-40 - 30 * float(np.hypot(*place)) + rng.normal(), 1)


def write_log(path, rows):
    lines = (",".join(map(str, (*readings.values(), signal))) for readings, signal in rows)
    path.write_text("\n".join(["speed,latitude,longitude,signal", *lines, ""]))
    return str(path)


async def error_of(machine, rng, corner):
    errors = [(await ask(machine, row))["value"] - signal for row, signal in drawn(rng, 50, corner)]
    return np.sqrt(np.mean(np.square(errors)))


@pytest.mark.parametrize("source", ["file", "lessons"])
@pytest.mark.parametrize("corner", [MUNICH, LAGOS])
async def test_it_is_a_local_column(autojump_clock, cluster, rng, source, corner):
    rows = [*drawn(rng, 400, corner)]
    data = {"data": write_log(cluster.folder / "log.csv", rows)}
    data = data if source == "file" else only_calls(cluster, "robot")
    robot = cluster.found_by("robot", target="signal", **data)
    async with cluster.open():
        if source == "lessons":
            await teach(robot, [{"readings": row, "value": signal} for row, signal in rows])
        await until(lambda: schema_of(robot), within_s=60)
        await trio.sleep(20)
        assert await error_of(robot, rng, corner) < 2
        await trio.sleep(120)
        assert schema_of(robot).row_columns == ("speed",)


@pytest.mark.parametrize("corner", [MUNICH, LONDON])
async def test_it_also_counts_if_the_cluster_has_the_column(autojump_clock, cluster, rng, corner):
    of_bus = write_log(cluster.folder / "bus.csv", drawn(rng, 400, corner, 300 * SIDES))
    bus = cluster.found_by("bus", target="signal", data=of_bus)
    rows = [*drawn(rng, 400, corner)]
    rows[7][0]["latitude"] = ""
    robot = cluster.admit("robot", data=write_log(cluster.folder / "robot.csv", rows))
    async with cluster.open():
        await until(lambda: schema_of(bus) and schema_of(robot), within_s=60)
        await trio.sleep(60)
        assert "latitude" in schema_of(robot).row_columns
        assert await error_of(robot, rng, corner) < 2
