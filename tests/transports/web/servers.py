"""Real web servers on loopback, configured as in docs/guides/networks.md."""

import os
import re
import shutil
import socket
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

from tests.equipment.mosquitto import Certificates, free_port

GUIDE: Final = Path(__file__).parents[3] / "docs" / "guides" / "networks.md"
# Debian installs nginx in a folder that is on the path of root only.
PROGRAMS: Final = {
    "nginx": shutil.which("nginx") or shutil.which("nginx", path="/usr/sbin"),
    "caddy": shutil.which("caddy"),
}
_NGINX: Final = """\
daemon off;
worker_processes 1;
pid nginx.pid;
error_log stderr;
{user}
events {{}}
http {{
    access_log off;
    ssl_protocols TLSv1.2 TLSv1.3;
    client_body_temp_path body;
    proxy_temp_path proxy;
    fastcgi_temp_path fastcgi;
    uwsgi_temp_path uwsgi;
    scgi_temp_path scgi;
    server {{
        listen 127.0.0.1:{port} ssl;
        ssl_certificate {made.certificate};
        ssl_certificate_key {made.key};
        {shown}
    }}
}}
"""
_CADDY: Final = """\
{{
    admin off
    auto_https off
    default_bind 127.0.0.1
    servers {{
        protocols h1 h2
    }}
}}
{shown}
"""


@contextmanager
def web_server(name: str, folder: Path, made: Certificates, seed: int) -> Iterator[int]:
    """Yields the port of a web server with TLS that forwards /mesh to the seed's port."""
    program = PROGRAMS[name]
    assert program is not None
    port = free_port()
    shown = _shown(name).replace("127.0.0.1:7480", f"127.0.0.1:{seed}")
    file = folder / name
    if name == "nginx":
        # When started as root, it would change to a user that cannot read the certificates.
        user = "user root;" if os.geteuid() == 0 else ""
        file.write_text(_NGINX.format(port=port, made=made, shown=shown, user=user))
        command = [program, "-p", folder, "-e", "stderr", "-c", file]
    else:
        tls = f"https://localhost:{port} {{\n    tls {made.certificate} {made.key}"
        shown = shown.replace("seed.example {", tls)
        file.write_text(_CADDY.format(shown=shown))
        command = [program, "run", "--adapter", "caddyfile", "--config", file]
    environment = {**os.environ, "XDG_CONFIG_HOME": str(folder), "XDG_DATA_HOME": str(folder)}
    with open(folder / f"{name}.log", "wb") as log:
        process = subprocess.Popen(command, env=environment, stdout=log, stderr=log)
    try:
        while not _answers(port):
            assert process.poll() is None, (folder / f"{name}.log").read_text()
            time.sleep(0.02)
        yield port
    finally:
        process.terminate()
        process.wait()


def _shown(name: str) -> str:
    """The configuration that the guide shows."""
    found = re.search(rf"```{name}\n(.*?)```", GUIDE.read_text("utf-8"), re.DOTALL)
    assert found is not None
    return found[1]


def _answers(port: int) -> bool:
    with suppress(OSError), socket.create_connection(("127.0.0.1", port)):
        return True
    return False
