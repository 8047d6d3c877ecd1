"""Computes expressions in a Python source text without running it.

It knows constants, the run config, arithmetic, conditions, dicts and the module's own functions.
"""

import ast
import operator
from collections.abc import Callable, Iterator, Sequence
from typing import Any, Final

from gossipfl.adapters.context import Settings

BUILT_IN: Final[dict[str, Callable[..., Any]]] = {
    each.__name__: each for each in (bool, float, int, str, min, max, round)
}
RECORDS: Final = ("ConfigRecord", "ConfigsRecord", "dict")
OPERATORS: Final[dict[type, Callable[[Any, Any], Any]]] = {
    ast.Add: operator.add,
    ast.Sub: operator.sub,
    ast.Mult: operator.mul,
    ast.Div: operator.truediv,
    ast.FloorDiv: operator.floordiv,
    ast.Mod: operator.mod,
    ast.Pow: lambda base, exponent: type(base**0 * exponent**0)(float(base) ** exponent),
    ast.Lt: operator.lt,
    ast.LtE: operator.le,
    ast.Gt: operator.gt,
    ast.GtE: operator.ge,
    ast.Eq: operator.eq,
    ast.NotEq: operator.ne,
}
STEPS_MAX: Final = 10_000  # names can refer to each other

Function = ast.FunctionDef | ast.Lambda


class SourceValues:
    """None stands for a value that is unknown.

    argument: what a function that is passed as a value will get first.
    used: the names of the run config that computed values depend on.
    """

    def __init__(self, tree: ast.Module, run_config: Settings, argument: int) -> None:
        self._run_config = dict(run_config)
        self._argument = ast.Constant(argument)
        self._parents = {x: node for node in ast.walk(tree) for x in ast.iter_child_nodes(node)}
        self._arguments: dict[ast.arg, ast.expr] = {}
        self._open: set[ast.AST] = set()
        self._steps = 0
        self.used: set[str] = set()

    def value(self, node: ast.AST | None) -> Any:
        self._steps += 1
        if node is None or node in self._open or self._steps > STEPS_MAX:
            return None
        self._open.add(node)
        try:
            return self._compute(node)
        except ArithmeticError, TypeError, ValueError:
            return None
        finally:
            self._open.remove(node)

    def _compute(self, node: ast.AST) -> Any:
        found: Any = None
        match node:
            case ast.Constant(value):
                found = value
            case ast.Attribute(attr="run_config"):
                found = self._run_config
            case ast.Name():
                found = self._with_stores(node, self.value(self._definition(node)))
            case ast.Subscript(value, key):
                found = self._entry(value, key, None)
            case ast.Dict(keys, values):
                names = [None if key is None else self.value(key) or 0 for key in keys]
                found = self._record(list(zip(names, values, strict=True)))
            case ast.UnaryOp(ast.USub(), operand):
                found = -self.value(operand)
            case ast.BinOp(left, kind, right) | ast.Compare(left, [kind], [right]):
                sides = self.value(left), self.value(right)
                if type(kind) in OPERATORS and all(isinstance(x, int | float) for x in sides):
                    found = OPERATORS[type(kind)](*sides)
            case ast.IfExp(test, body, other) if (holds := self.value(test)) is not None:
                found = self.value(body if holds else other)
            case ast.FunctionDef() | ast.Lambda():
                found = self._result(node, [self._argument], [])
            case ast.Call():
                found = self._call(node)
        return found

    def _call(self, node: ast.Call) -> Any:
        match node.func, node.args:
            case ((ast.Name(name) | ast.Attribute(attr=name)), given) if name in RECORDS:
                named = [(each.arg, each.value) for each in node.keywords]
                return self._record([*((None, each) for each in given), *named])
            case ast.Name(name), given if name in BUILT_IN and not node.keywords:
                values = [*map(self.value, given)]
                return None if None in values else BUILT_IN[name](*values)
            case ast.Name("cast"), [_, value]:
                return self.value(value)
            case ast.Attribute(owner, "get"), [key, *default]:
                return self._entry(owner, key, next(iter(default), None))
            case ast.Name() as name, given if isinstance(found := self._definition(name), Function):
                return self._result(found, given, node.keywords)
        return None

    def _result(
        self, function: Function, given: Sequence[ast.expr], named: Sequence[ast.keyword]
    ) -> Any:
        own = function.args.args
        by_name = {each.arg: each.value for each in named}
        self._arguments |= zip(reversed(own), reversed(function.args.defaults), strict=False)
        self._arguments |= zip(own, given, strict=False)
        self._arguments |= {each: by_name[each.arg] for each in own if each.arg in by_name}
        if isinstance(function, ast.Lambda):
            return self.value(function.body)
        ends = [each for each in _own_nodes(function) if isinstance(each, ast.Return)]
        for end in ends:
            if (runs := len(ends) == 1 or self.runs(end)) is not False:
                return self.value(end.value) if runs else None
        return None

    def _entry(self, owner: ast.expr, key: ast.expr, default: ast.expr | None) -> Any:
        record = self.value(owner)
        name = self.value(key)
        if not isinstance(record, dict) or name is None:
            return None
        self.used |= {name} if record is self._run_config else set()
        return record[name] if name in record else self.value(default)

    def _record(self, pairs: Sequence[tuple[Any, ast.expr]]) -> dict[str, Any]:
        """pairs: a name and its value, or None and a record whose entries are inserted."""
        found: dict[str, Any] = {}
        for name, node in pairs:
            value = self.value(node)
            if name is None and isinstance(value, dict):
                found |= value
            elif isinstance(name, str):
                found[name] = value
        return found

    def _with_stores(self, name: ast.Name, value: Any) -> Any:
        """A dict after the statements `name[KEY] = VALUE` that precede this use of it."""
        for node in _own_nodes(self._scope(name)) if isinstance(value, dict) else ():
            match node:
                case ast.Subscript(ast.Name(owner), key, ast.Store()) if owner == name.id:
                    if (runs := self._precedes(node, name) and self.runs(node)) is not False:
                        stored = self.value(self._assigned(node)) if runs else None
                        value = value | {self.value(key): stored}
        return value

    def _definition(self, name: ast.Name) -> ast.AST | None:
        """The only assignment, or the last that runs, in the innermost scope with the name."""
        own = scope = self._scope(name)
        while not (bindings := [x for x in _own_nodes(scope) if _binds(x, name.id)]):
            if isinstance(scope, ast.Module):
                return None
            scope = self._scope(scope)
        for each in reversed(bindings):
            if isinstance(each, ast.arg):
                return self._arguments.get(each)
            is_earlier = scope is not own or self._precedes(each, name)
            if (runs := len(bindings) == 1 or (is_earlier and self.runs(each))) is not False:
                return self._assigned(each) if runs else None
        return None

    def _assigned(self, target: ast.AST) -> ast.AST | None:
        if isinstance(target, ast.FunctionDef):
            return target
        statement = self._parents[target]
        is_plain = isinstance(statement, ast.Assign | ast.AnnAssign)
        return getattr(statement, "value", None) if is_plain else None

    def _precedes(self, target: ast.AST, use: ast.Name) -> bool:
        statement: Any = target if isinstance(target, ast.stmt) else self._parents[target]
        is_whole = isinstance(statement, ast.Assign | ast.AnnAssign | ast.FunctionDef)
        return not is_whole or statement.end_lineno < use.lineno

    def runs(self, node: ast.AST) -> bool | None:
        """Whether the conditions around a node hold. None in a loop, or if one is unknown."""
        while not isinstance(parent := self._parents[node], Function | ast.Module):
            if isinstance(parent, ast.For | ast.While | ast.Try | ast.Match):
                return None
            if isinstance(parent, ast.If) and node is not parent.test:
                holds = self.value(parent.test)
                if holds is None or bool(holds) != (node in parent.body):
                    return None if holds is None else False
            node = parent
        return True

    def _scope(self, node: ast.AST) -> ast.AST:
        while not isinstance(node := self._parents[node], Function | ast.Module):
            pass
        return node


def _binds(node: ast.AST, name: str) -> bool:
    match node:
        case ast.FunctionDef(bound) | ast.arg(bound) | ast.Name(bound, ast.Store()):
            return bound == name
    return False


def _own_nodes(scope: ast.AST) -> Iterator[ast.AST]:
    """The nodes of a module or function, without the insides of its functions."""
    for node in ast.iter_child_nodes(scope):
        yield node
        if not isinstance(node, Function):
            yield from _own_nodes(node)
