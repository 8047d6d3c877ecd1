"""The cameras of one machine, and their regions of interest across restarts."""

import json
from collections.abc import Sequence
from contextlib import suppress

from gossipfl.common.files import read_present, write_private
from gossipfl.common.machine_names import own_name
from gossipfl.config import NodeConfig
from gossipfl.errors import ConfigError, StateError
from gossipfl.sources.live.feed import Feed
from gossipfl.sources.live.viewfinder import Region, Viewfinder, parse_region

FILE = "regions"
FILE_BYTES_MAX = 64 * 1024


class Framing:
    """The later choice counts: the region that was drawn, or a changed one in the address.

    A camera's name is its `prefix`, like that of its columns. So it can get another address.
    """

    def __init__(self, config: NodeConfig, place: str, feeds: Sequence[Feed], now_s: float) -> None:
        """Gives the cameras their regions.  place: see `find_place`.

        Raises ConfigError or StateError if the file is damaged.
        """
        file = config.state / own_name(FILE, place)
        self._file = file
        self._feeds = dict[str, Feed]()
        prefixes = list[str]()
        for feed in (each for each in feeds if each.driver.viewfinder):
            prefix = feed.address.option("prefix") or ""
            # This is its position among the cameras, until one with the same prefix is removed.
            number = feed.selection.rank + len(prefixes) - prefixes.count(prefix)
            name = prefix if feed.selection.rank == 1 else f"{prefix}{number}"
            while name in self._feeds:
                number += 1
                name = f"{prefix}{number}"
            self._feeds[name] = feed
            prefixes.append(prefix)
        for camera in self.cameras.values():
            if config.page is None or not config.pictures_mb:
                camera.shots_max = 0 if config.page is None else 1
        self._given = {name: _text(each.region) for name, each in self.cameras.items()}
        try:
            self._stored = read_present(file, FILE_BYTES_MAX)
            for name, known in json.loads(self._stored or "{}").items():
                if name in self._feeds:
                    self._restore(name, now_s, **known)
        except ValueError, TypeError, AttributeError, RecursionError:
            raise ConfigError(f"{file} is damaged: delete it, and draw the region again") from None
        with suppress(StateError):  # the recorder reports such a card
            self.save()

    @property
    def cameras(self) -> dict[str, Viewfinder]:
        """By their names. Machines with the same address share one."""
        found = ((name, feed.driver.viewfinder) for name, feed in self._feeds.items())
        return {name: each for name, each in found if each is not None}

    @property
    def changed_s(self) -> float:
        """Unix time of the last change of a region, or 0. Earlier readings show something else."""
        return max(each.changed_s for each in self.cameras.values())

    def save(self) -> None:
        """It blocks. Raises StateError."""
        known = {
            name: {"region": _text(x.region), "given": self._given[name], "changed_s": x.changed_s}
            for name, x in self.cameras.items()
        }
        if (content := json.dumps(known).encode()) != self._stored:
            write_private(self._file, content)
            self._stored = content

    def _restore(self, name: str, now_s: float, region: str, given: str, changed_s: float) -> None:
        camera = self.cameras[name]
        before = parse_region(region)
        if given == self._given[name]:
            camera.region = before
        camera.changed_s = float(changed_s) if camera.region == before else now_s


def _text(region: Region | None) -> str:
    return ",".join(map(str, region or ()))
