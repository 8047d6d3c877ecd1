"""Real nodes, `gossipfl watch` and a browser: the chart claims no more than its table."""

import pytest
import trio

from tests.loopback.test_fleet_night import (
    FAST,
    add_rows,
    see,
    swarm,  # noqa: F401
    watching,
)
from tests.loopback.test_fleet_page import element, until
from tests.monitoring.page.browser import PROGRAM, open_browser

pytestmark = pytest.mark.skipif(PROGRAM is None, reason="no Chromium is installed")


async def test_devices_with_too_few_rows_colour_no_band(swarm):  # noqa: F811
    for member, air in zip(swarm.members, (4, 20), strict=True):
        file = swarm.directory / f"{member.name}.csv"
        file.write_text("time,air,wind,power\n")
        add_rows(file, range(-60, 0), air)
    with trio.fail_after(600):
        async with swarm.running(*FAST), open_browser() as tab, watching(swarm, tab):
            for member in swarm.members:
                await see(tab, f"#learnt [data-name={member.name}] .verdict", "too few rows")
                # A band would lie between its two lines.
                line = element(f"#errors [data-name={member.name}] .alone")
                await until(tab, f"{line}?.getAttribute('d').includes('L')")
            for part in (".saved", ".lost", ".mean .together"):
                assert await tab.run(f"{element(f'#errors {part}')}.getAttribute('d')") == ""
