"""Finds the model in an app's modules, for apps that do not return their arrays."""

import inspect
import re
import sys
from collections.abc import Callable, Iterator
from types import ModuleType
from typing import Any, Final

from gossipfl.adapters.context import NodeContext
from gossipfl.adapters.first_arrays import named_arrays
from gossipfl.common.signatures import signature_of
from gossipfl.errors import ConfigError

# Names such as load_model or create_initial_parameters. Other functions of the app are not called.
MAKER: Final = re.compile(
    r"(load|get|create|make|build|init\w*)_(\w*_)?(model|net|network|param\w*|weights)"
)


def find_offered(modules: list[ModuleType], context: NodeContext) -> dict[str, Any]:
    """Arrays by name of the only model that the app's modules can create.

    They need a torch module's class, or a function with the name of a model factory. Its arguments
    can come from the run config. Raises ConfigError unless there is exactly one model.
    """
    made: dict[object, tuple[str, dict[str, Any]]] = {}  # the first model with these shapes
    for maker in _makers(modules):
        if arrays := _make(maker, context):
            shapes = tuple(array.shape for array in arrays.values())
            made.setdefault(shapes, (f"{maker.__module__}:{maker.__qualname__}", arrays))
    if len(made) == 1:
        return next(iter(made.values()))[1]
    package = modules[0].__name__.rpartition(".")[0]
    sizes = {name: sum(each.size for each in arrays.values()) for name, arrays in made.values()}
    example = max(sizes, key=sizes.__getitem__, default=f"{package or 'app'}.task:Net")
    raise ConfigError(
        "the app does not say which arrays it trains: name the torch module's class, or a function "
        f"that returns the model or its first arrays, such as --arrays {example}"
    )


def _makers(modules: list[ModuleType]) -> Iterator[Callable[..., Any]]:
    """Factories in these modules, and in modules of the same app that they import."""
    imported = [each for module in modules for each in vars(module).values()]
    own = [each for each in imported if isinstance(each, ModuleType) and _is_own(each, modules)]
    seen: list[object] = []
    for value in [*imported, *(each for module in own for each in vars(module).values())]:
        if any(value is other for other in seen) or not (_is_network(value) or _is_maker(value)):
            continue
        seen.append(value)
        if _is_own(sys.modules.get(value.__module__), modules):
            yield value


def _is_network(value: object) -> bool:
    torch: Any = sys.modules.get("torch")
    return isinstance(value, type) and torch is not None and issubclass(value, torch.nn.Module)


def _is_maker(value: object) -> bool:
    return inspect.isfunction(value) and MAKER.fullmatch(value.__name__) is not None


def _is_own(module: ModuleType | None, app: list[ModuleType]) -> bool:
    """Whether a module belongs to the app's package, or is in the same folder and not installed."""
    top = module.__name__.partition(".")[0] if module else ""
    if top in {each.__name__.partition(".")[0] for each in app}:
        return True
    file = getattr(module, "__file__", None)
    return file is not None and "-packages" not in file and top not in sys.stdlib_module_names


def _make(maker: Callable[..., Any], context: NodeContext) -> dict[str, Any] | None:
    """The arrays of a factory's model, or None if it cannot be called or returns no model."""
    settings = {name.replace("-", "_"): value for name, value in context.run_config.items()}
    known = {"context": context, **settings}
    try:
        needed = [
            parameter.name
            for parameter in signature_of(maker).parameters.values()
            if parameter.default is parameter.empty
            and parameter.kind not in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD)
        ]
        return named_arrays(maker(**{name: known[name] for name in needed}))
    except Exception:  # this is only an attempt, and the app's code can raise anything
        return None
