"""Counts the rows that readers parse."""

from gossipfl.data.readers.text.builder import Builder


def count_parsed(monkeypatch):
    """A list that gets the number of rows of each pass over a text."""
    counts = []
    finish = Builder.finish

    def counting(builder, **options):
        columns, lines, notes = finish(builder, **options)
        counts.append(len(lines))
        return columns, lines, notes

    monkeypatch.setattr(Builder, "finish", counting)
    return counts
