"""Gives texts the form in which they may leave a device: in offers, requests and definitions."""

from collections.abc import Collection, Iterable

from attrs import evolve, frozen

from gossipfl.common.vocabulary.names import name_key
from gossipfl.data.cells.opaque_texts import find_text, is_opaque, opaque_name
from gossipfl.data.cells.words import FLAGS, find_name
from gossipfl.data.preprocessing.labels import has_words
from gossipfl.data.schema import Schema
from gossipfl.data.schema_inference.outline import ColumnOutline, Outline


@frozen
class Hiding:
    """key: from `text_key_of`.

    schemas: those that all members have. A text keeps the form that it has there, so that it does
        not get a second input.
    named: the columns whose texts stay plain, because their owner says so or they are targets.
    """

    key: str
    schemas: Collection[Schema] = ()
    named: Collection[str] = ()

    def text(self, column: str, text: str) -> str:
        """Whole numbers and the states of a switch stay plain, like all other readings."""
        is_reading = name_key(text) in FLAGS or not has_words([text])
        if is_reading or is_opaque(text) or find_name(column, self.named):
            return text
        for schema in self.schemas:
            rules = schema.named_rules
            name = find_name(column, rules)
            values = rules[name].values if name else ()
            if (place := find_text(text, values)) >= 0:
                return values[place]
        return opaque_name(text, self.key)

    def texts(self, column: str, texts: Iterable[str]) -> tuple[str, ...]:
        """Two spellings of one text become one."""
        return tuple(dict.fromkeys(self.text(column, text) for text in texts))

    def column(self, column: ColumnOutline) -> ColumnOutline:
        if column.is_disclosed or column.form == "number":
            return column
        return evolve(column, words=self.texts(column.name, column.words))

    def outline(self, outline: Outline) -> Outline:
        machines = {name: self.outline(own) for name, own in outline.machines.items()}
        return evolve(outline, columns=tuple(map(self.column, outline.columns)), machines=machines)

    def schema(self, schema: Schema) -> Schema:
        """With the same inputs in the same order."""
        recipe = []
        for column, rule in zip(schema.row_columns, schema.recipe, strict=False):
            values: list[str] = []
            for text in reversed(rule.values):
                name = self.text(column, text)
                if name in values:  # of two spellings, only the later one gets any rows
                    name = opaque_name(f"{len(values)} {name}", self.key)
                values.insert(0, name)
            recipe.append(evolve(rule, values=values))
        return evolve(schema, recipe=recipe)
