"""Reduces the tree of Jinja's parser to the operations that `evaluation` computes.

Any client of a broker can publish a template. So Jinja never compiles or renders one: it would run
loops, and it computes constants such as `9**9**9` already when it compiles.
"""

from typing import Final

from jinja2 import Environment, TemplateSyntaxError, nodes

from gossipfl.sources.mqtt.jinja.evaluation import ENDS, Node, Unsupported

# These bound the work for each message. Names and chained comparisons repeat parts of the tree.
_NODES_MAX: Final = 500
_DEPTH_MAX: Final = 75
_INTEGER_MAX: Final = 10**20
_CONSTANTS: Final = {"true": True, "false": False, "none": None}
_COMPARISONS: Final = {"eq": "==", "ne": "!=", "lt": "<", "lteq": "<=", "gt": ">", "gteq": ">="}
_NOTHING: Final = Node("constant", ("",))


def parse(text: str) -> Node:
    """Raises Unsupported."""
    if "\\" in text:  # an escape can stand for a character that no name of a column may have
        raise Unsupported("\\")
    try:
        tree = _Reducer().template(Environment().parse(text))
    except TemplateSyntaxError, SyntaxError:  # Python reads the numbers, and raises the second
        raise Unsupported("its syntax") from None
    except RecursionError:
        raise Unsupported("its depth") from None
    level = [tree]
    count = 0
    for _ in range(_DEPTH_MAX):
        count += len(level)
        if count > _NODES_MAX:
            break
        level = [part for node in level if node.kind not in ENDS for part in node.parts]
    if level:
        raise Unsupported("its length")
    return tree


class _Reducer:
    def __init__(self) -> None:
        self._names = {name: Node("leaf", (name,)) for name in ("value", "value_json")}

    def template(self, template: nodes.Template) -> Node:
        """The name of each `set` at the beginning stands for its tree from then on."""
        parts = _without_spaces(template.body)
        while parts and isinstance(first := parts[0], nodes.Assign):
            if not isinstance(first.target, nodes.Name):
                raise Unsupported("set")
            self._names[first.target.name] = self._reduce(first.node)
            del parts[0]
        return self._body(parts)

    def _body(self, body: list[nodes.Node]) -> Node:
        """One output, one word, one `if`, or nothing."""
        first, *others = [self._reduce(part) for part in _without_spaces(body)] or [_NOTHING]
        if others:
            raise Unsupported("{{" if others[0].kind != "constant" else others[0].parts[0])
        return first

    def _reduce(self, node: nodes.Node | None) -> Node:
        match node:
            case None:
                return _NOTHING
            case nodes.TemplateData(data=text):
                if not text.strip().isalnum():
                    raise Unsupported(text.strip())
                return Node("constant", (text.strip(),))
            case nodes.Const(value=value):
                if isinstance(value, int) and value >= _INTEGER_MAX:
                    raise Unsupported(value)
                return Node("constant", (value,))
            case nodes.Name(name=name) if name in self._names:
                return self._names[name]
            case nodes.Name(name=name) if name.lower() in _CONSTANTS:
                return Node("constant", (_CONSTANTS[name.lower()],))
            case nodes.If():
                tree = self._body(node.else_)
                for branch in reversed((node, *node.elif_)):
                    tree = Node("if", (self._reduce(branch.test), self._body(branch.body), tree))
                return tree
            case nodes.CondExpr():
                return self._operation("if", node.test, node.expr1, node.expr2)
            case nodes.BinExpr():
                return self._operation(node.operator, node.left, node.right)
            case nodes.Not():
                return self._operation("not", node.node)
            case nodes.Neg(node=nodes.Const(value=int() as index)) if index < _INTEGER_MAX:
                return Node("constant", (-index,))
            case nodes.Neg():
                return self._operation("-", nodes.Const(0), node.node)
            case nodes.Compare(ops=[first, *others]):
                tree = self._operation(_COMPARISONS.get(first.op, first.op), node.expr, first.expr)
                if not others:
                    return tree
                return Node("and", (tree, self._reduce(nodes.Compare(first.expr, others))))
            case nodes.List():
                return self._operation("list", *node.items)
            case nodes.Dict():
                pairs = ((pair.key, pair.value) for pair in node.items)
                return self._operation("table", *(part for pair in pairs for part in pair))
            case nodes.Keyword():
                return self._operation(f"{node.key}=", node.value)
            case nodes.Filter():
                return self._operation(f"|{node.name}", node.node, *_arguments(node))
            case nodes.Test():
                return self._operation(f"is {node.name.lower()}", node.node, *_arguments(node))
            case nodes.Call(node=nodes.Name(name=name)):  # float(value) is value | float
                return self._operation(f"|{name}", *_arguments(node))
            case nodes.Call(node=nodes.Getattr(node=owner, attr=name)):
                method = self._operation(f".{name}", owner, *_arguments(node))
                is_key = name == "get" and node.args and _is_document(method.parts[0])
                return _below(*method.parts[:2]) if is_key else method
            case nodes.Getattr():
                if not _is_document(tree := self._reduce(node.node)):
                    raise Unsupported(f".{node.attr}")
                return Node("leaf", (*tree.parts, node.attr))
            case nodes.Getitem():
                item = self._operation("item", node.node, node.arg)
                return _below(*item.parts) if item.parts[0].kind == "leaf" else item
            case nodes.Concat():
                raise Unsupported("~")
        raise Unsupported(getattr(node, "name", type(node).__name__.lower()))

    def _operation(self, kind: str, *operands: nodes.Node | None) -> Node:
        return Node(kind, tuple(map(self._reduce, operands)))


def _without_spaces(body: list[nodes.Node]) -> list[nodes.Node]:
    """The statements, expressions and texts of a body."""
    groups = (each.nodes if isinstance(each, nodes.Output) else [each] for each in body)
    parts = (part for group in groups for part in group)
    return [x for x in parts if not (isinstance(x, nodes.TemplateData) and x.data.isspace())]


def _arguments(call: nodes.Call | nodes.Filter | nodes.Test) -> list[nodes.Node]:
    if call.dyn_args or call.dyn_kwargs:
        raise Unsupported("*")
    return [*call.args, *call.kwargs]


def _is_document(tree: Node) -> bool:
    return tree.kind == "leaf" and tree.parts[0] == "value_json"


def _below(leaf: Node, key: Node) -> Node:
    if not _is_document(leaf):
        raise Unsupported("a part of a text")
    step = key.parts[0] if key.kind == "constant" else None
    if not (type(step) is str or (type(step) is int and step >= 0)):
        raise Unsupported("a key that is computed")
    return Node("leaf", (*leaf.parts, step))
