"""A node loads OpenSSL only when it uses TLS, and of zeroconf only what it needs."""

import subprocess
import sys

import pytest

START = """
import sys, threading
from gossipfl.cli.support.running import run_device
from gossipfl.runtime.late_openssl import import_asyncio, postpone_openssl
from gossipfl.runtime.late_zeroconf import postpone_zeroconf
postpone_openssl()
postpone_zeroconf()
import gossipfl.node.device
import gossipfl.transports.mdns
"""


def output_of(program: str) -> str:
    done = subprocess.run(
        [sys.executable, "-c", START + program], capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stderr
    return done.stdout.strip()


@pytest.mark.long
def test_a_node_starts_without_openssl() -> None:
    program = "import_asyncio(); print('_ssl' in sys.modules, sys.modules['_hashlib'])"
    assert output_of(program) == "False None"


@pytest.mark.long
def test_the_rest_of_zeroconf_is_loaded_when_it_is_first_used() -> None:
    program = """
print('asyncio' in sys.modules, 'zeroconf._core' in sys.modules)
from zeroconf import DNSText, Zeroconf
print(Zeroconf.__name__, DNSText is gossipfl.transports.mdns_records.DNSText)
"""
    assert output_of(program) == "False False\nZeroconf True"


@pytest.mark.long
def test_tls_works_in_all_threads_when_it_is_first_used() -> None:
    program = """
import ssl
found = []
def use():
    found.append(ssl.create_default_context().verify_mode == ssl.CERT_REQUIRED)
threads = [threading.Thread(target=use) for _ in range(8)]
for thread in threads: thread.start()
for thread in threads: thread.join()
print(found, hasattr(ssl, "nothing"))
"""
    assert output_of(program) == f"{[True] * 8} False"


@pytest.mark.long
def test_hash_functions_stay_the_same() -> None:
    program = "import hashlib as h; print(h.sha256(b'a').hexdigest()[:8], h.new('md5').name)"
    assert output_of(program) == "ca978112 md5"


@pytest.mark.long
def test_a_broker_and_a_webhook_without_tls_need_no_openssl() -> None:
    program = """
import gossipfl.sources.mqtt.driver
from gossipfl.monitoring.alarms.hook import WebService
WebService("http://127.0.0.1/", None)
print('_ssl' in sys.modules)
"""
    assert output_of(program) == "False"


@pytest.mark.long
def test_masked_arrays_are_loaded_when_the_first_is_made() -> None:
    program = """
import numpy as np
from gossipfl.runtime.late_masks import postpone_masks
postpone_masks()
print(np.median(np.unique([1.0, 1.0, 3.0])), 'numpy.ma.core' in sys.modules)
print(np.nanmedian([[1.0, np.nan]], axis=1), np.ma.is_masked(np.ma.masked_invalid([np.nan])))
"""
    assert output_of(program).splitlines() == ["2.0 False", "[1.] True"]


@pytest.mark.long
def test_a_node_beside_the_key_does_not_load_what_defines_models() -> None:
    program = "import gossipfl.operator.duties; print('gossipfl.tasks.manifests' in sys.modules)"
    assert output_of(program) == "False"
