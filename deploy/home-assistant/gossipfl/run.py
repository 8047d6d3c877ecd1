"""Starts a node with the options of the app, and the broker that Home Assistant uses."""

import json
import os
import subprocess
from pathlib import Path
from typing import Any
from urllib.error import HTTPError, URLError
from urllib.parse import quote
from urllib.request import Request, urlopen

OPTIONS = Path("/data/options.json")
PASSWORD = Path("/data/mqtt-password")
SERVICES = "http://supervisor/services/mqtt"
TIMEOUT_S = 10
ENTITIES = "homeassistant://supervisor"
# The default of `data` before version 0.4, which is among the stored options of those apps.
FORMER_DATA = "/share/gossipfl/readings.csv"


def find_broker() -> dict[str, Any] | None:
    """Address and account of the broker; None if Home Assistant has none."""
    token = os.environ.get("SUPERVISOR_TOKEN", "")
    request = Request(SERVICES, headers={"Authorization": f"Bearer {token}"})
    try:
        with urlopen(request, timeout=TIMEOUT_S) as answer:
            found = json.load(answer)["data"]
    except HTTPError as error:
        error.close()
        return None
    except URLError, ValueError, KeyError:
        return None
    return found if isinstance(found, dict) and found.get("host") else None


def find_data(options: dict[str, Any]) -> str:
    """The file or address in `data`, or else the address of the chosen entities."""
    data = options.get("data")
    if data and (data != FORMER_DATA or Path(data).exists()):
        return str(data)
    lists = {"only": options.get("entities"), "without": options.get("without")}
    query = {name: ",".join(each) for name, each in lists.items() if each}
    if options.get("days") is not None:
        query["days"] = str(options["days"])
    pairs = [f"{name}={quote(value, safe=',*')}" for name, value in query.items()]
    return f"{ENTITIES}?{'&'.join(pairs)}" if pairs else ENTITIES


def make_command(options: dict[str, Any], broker: dict[str, Any] | None) -> list[str]:
    """The command of the node. Writes the broker's password to a file."""
    command = ["gossipfl", "node", f"--data={find_data(options)}", "--page=127.0.0.1:7480"]
    if options.get("machine"):
        command.append(f"--machine={options['machine']}")
    if Path(options["join"]).is_file():  # without it, the node works alone
        command.append(f"--join={options['join']}")
    if broker is not None:
        command.append(f"--mqtt={broker['host']}:{broker['port']}")
        command.append("--no-mqtt-plain" if broker.get("ssl") else "--mqtt-plain")
        if broker.get("username"):
            PASSWORD.touch(mode=0o600)
            PASSWORD.write_text(broker.get("password") or "")
            command += [f"--mqtt-user={broker['username']}", f"--mqtt-password-file={PASSWORD}"]
    return [*command, *options["more"]]


if __name__ == "__main__":
    command = make_command(json.loads(OPTIONS.read_text()), find_broker())
    if not any(word.startswith("--join") for word in command):
        print("To join a cluster, write an invitation into the file of the option `join`.")
        print("Or, for a join file, have this key admitted:", flush=True)
        subprocess.run(["gossipfl", "key"], check=False)
    subprocess.run(["nginx", "-c", "/nginx.conf"], check=False)  # without it, only the page lacks
    os.execvp(command[0], command)
