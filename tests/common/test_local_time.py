"""Times that Windows cannot convert. A preloaded library gives Linux the same limit."""

import os
import shutil
import subprocess
import sys

import pytest

LIMIT = """
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <time.h>
struct tm *localtime_r(const time_t *at, struct tm *out) {
    struct tm *(*real)(const time_t *, struct tm *) = dlsym(RTLD_NEXT, "localtime_r");
    if (*at >= 0 && *at < 32535244800) return real(at, out);
    errno = EINVAL;
    return 0;
}
"""
PROGRAM = """
import numpy as np
from gossipfl.data.cells.zones import unix_time, utc_offsets
from gossipfl.fleet.words import moment, since

assert moment(1_800_000_000, 0) == "Fri 15 Jan 2027 09:00 WAT"
assert since(60, 1_800_000_000).startswith("1 January 1970")
for time_s in (-1e8, 0.0, 1e11):
    assert unix_time(time_s, None) == time_s - 3600
    assert utc_offsets(np.array([time_s]), None) == 3600
"""


@pytest.mark.skipif(sys.platform != "linux" or not shutil.which("cc"), reason="no C compiler")
def test_times_beyond_the_range_of_the_system_get_its_usual_offset(tmp_path):
    library = tmp_path / "limit.so"
    command = ["cc", "-shared", "-fPIC", "-o", library, "-xc", "-", "-ldl"]
    subprocess.run(command, input=LIMIT, text=True, check=True)
    limited = os.environ | {"LD_PRELOAD": str(library), "TZ": "WAT-1"}
    subprocess.run([sys.executable, "-c", PROGRAM], env=limited, check=True)
