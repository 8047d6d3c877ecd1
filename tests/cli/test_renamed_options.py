"""An option with a new flag still takes its former one."""

import pytest

from gossipfl.cli import cluster_define, node, train
from gossipfl.common.options import keywords_in_errors
from gossipfl.errors import OptionError


@pytest.mark.parametrize(
    ("command", "name", "flag"),
    [
        (train.command, "column", "--use-column"),
        (train.command, "model", "--architecture"),
        (cluster_define.define, "states", "--categories"),
    ],
)
def test_both_flags_work_and_help_shows_the_new_one(command, name, flag):
    for given in (flag, f"--{name}"):
        context = command.make_context("command", [given, "value"])
        assert context.params[name] in ("value", ("value",))
    shown = command.get_help(context)
    assert f"\n  {flag} " in shown
    assert not {f"--{name}", f"--{name},"} & set(shown.split("ptions:", 1)[1].split())
    with pytest.raises(OptionError, match=f"^give {name}$"), keywords_in_errors():
        raise OptionError(f"give {flag}")


@pytest.mark.parametrize("flag", ["--no-own-models", "--no-own-offsets"])
def test_both_flags_disable_own_models(flag):
    assert node.command.make_context("node", [flag]).params["own_offsets"] is False
