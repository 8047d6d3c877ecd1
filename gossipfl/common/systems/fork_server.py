"""Imports an app in the fork server of `multiprocessing`, see `processes.preload_for_workers`."""

import importlib
import os
from contextlib import suppress

from gossipfl.common.systems.processes import APP_VARIABLE

# An app can fail in a second process, for example because the node holds its port. That would end
# the fork server, although most workers need only the libraries that were imported until then.
with suppress(Exception, SystemExit):
    importlib.import_module(os.environ[APP_VARIABLE])
