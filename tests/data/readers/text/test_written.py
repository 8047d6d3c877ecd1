"""Every table that a user writes gives the same result, however it was saved."""

import csv
import io

import pytest

from gossipfl.data.format import PLAIN
from gossipfl.data.readers.edge_file import read_edges
from gossipfl.data.recordings.index import indexed
from gossipfl.errors import ConfigError
from gossipfl.lab.studies.traces import read_trace
from gossipfl.monitoring.teaching.log_file import has_fault_columns, read_log
from gossipfl.sources.modbus.register_file import Notation, RegisterFile

NOW_S = 1.8e9


def logged(path):
    assert has_fault_columns(path)
    return [(row.machine, row.word, row.until_s - row.since_s) for row in read_log(path, NOW_S)]


def labelled(path):
    fields, _, _ = indexed(path.parent, ["a 1.wav", "b.wav", "c.wav"], PLAIN, path.parent)
    return fields


def registers(path):
    read = RegisterFile(path, 1).registers(Notation())
    return [(each.sensor.name, each.sensor.unit, each.span.start) for each in read]


def edges(path):
    return read_edges(path).edges


def sessions(path):
    return repr(read_trace(path, 3))


# The reader, the table, and its result. None stands for the result of the plain file.
TABLES = {
    "log": (
        logged,
        "machine,fault code,start,end\n"
        'pump 1,"Tür, offen",2026-03-01 10:00,2026-03-01 11:00\n'
        "pump 2,worn bearing,2026-03-02 10:00,2026-03-02 12:00",
        [("pump 1", "Tür, offen", 3600), ("pump 2", "worn bearing", 7200)],
    ),
    "labels": (
        labelled,
        "file name,label\na 1.wav,Tür\nb.wav,dog bark\nc.wav,Tür",
        [{"label": "Tür"}, {"label": "dog bark"}, {"label": "Tür"}],
    ),
    "registers": (
        registers,
        "name,address,data type,unit\nair,0,int16,°C\nflow rate,1,uint16,m³/h",
        [("air", "°C", 0), ("flow rate", "m³/h", 1)],
    ),
    "edges": (
        edges,
        "Node A,Node B\nattic,Küche\nKüche,living room",
        {("Küche", "attic"), ("Küche", "living room")},
    ),
    "numbered edges": (edges, "From node,To node\n0,1\n1,2", None),
    "sessions": (sessions, "node,from_s,to_s\n0,0,10\n1,5,20.5\n0,30,40", None),
}
VARIANTS = {
    "plain": {},
    "semicolons": {"separator": ";"},
    "tabs": {"separator": "\t"},
    "bars": {"separator": "|"},
    "stated separator": {"separator": ";", "above": "sep=;\n"},
    "title": {"above": "Plant north 2026\n"},
    "title and empty line": {"above": "Plant north\n\n"},
    "title with another separator": {"separator": ";", "above": "Plant north, hall 2\n"},
    "title of a spreadsheet": {"title_row": "Übersicht"},
    "comment": {"above": "# written on Monday\n"},
    "blanks in the header": {"blank": " "},
    "quotes": {"quoting": csv.QUOTE_ALL},
    "empty rows": {"empty_rows": 2},
    "Windows line ends": {"line_end": "\r\n"},
    "old Mac line ends": {"line_end": "\r"},
    "byte-order mark": {"encoding": "utf-8-sig"},
    "UTF-16": {"encoding": "utf-16", "separator": "\t"},
    "UTF-16 without a mark": {"encoding": "utf-16-le"},
    "German Excel": {"encoding": "cp1252", "separator": ";", "title_row": "Übersicht"},
}


def saved(
    table,
    *,
    separator=",",
    above="",
    title_row="",
    blank="",
    quoting=csv.QUOTE_MINIMAL,
    empty_rows=0,
    line_end="\n",
    encoding="utf-8",
):
    header, *rows = csv.reader(table.splitlines())
    empty = [""] * len(header)
    titles = [[title_row, *empty[1:]]] if title_row else []
    header = [f"{blank}{name}{blank}" for name in header]
    text = io.StringIO()
    writer = csv.writer(text, delimiter=separator, quoting=quoting, lineterminator=line_end)
    writer.writerows([*titles, header, *rows, *[empty] * empty_rows])
    return (above + text.getvalue()).encode(encoding)


@pytest.mark.parametrize("variant", VARIANTS)
@pytest.mark.parametrize("kind", TABLES)
def test_all_tables_are_read_in_all_variants(tmp_path, kind, variant):
    read, table, expected = TABLES[kind]
    path = tmp_path / "labels.csv"
    path.write_bytes(saved(table))
    expected = expected or read(path)
    path.write_bytes(saved(table, **VARIANTS[variant]))
    assert read(path) == expected


@pytest.mark.parametrize("kind", TABLES)
def test_a_blank_can_precede_each_quote(tmp_path, kind):
    read, table, expected = TABLES[kind]
    path = tmp_path / "labels.csv"
    path.write_bytes(saved(table))
    expected = expected or read(path)
    path.write_bytes(saved(table, quoting=csv.QUOTE_ALL).replace(b'","', b'", "'))
    assert read(path) == expected


def test_a_line_can_come_from_an_editor_with_another_encoding(tmp_path):
    path = tmp_path / "labels.csv"
    path.write_bytes("file,label\na 1.wav,Öl\n".encode() + "b.wav,Tür\n".encode("cp1252"))
    assert labelled(path) == [{"label": "Öl"}, {"label": "Tür"}, {}]


@pytest.mark.parametrize("kind", [kind for kind in TABLES if kind != "edges"])  # see below
def test_a_title_can_have_as_many_cells_as_a_row(tmp_path, kind):
    read, table, expected = TABLES[kind]
    path = tmp_path / "labels.csv"
    path.write_bytes(saved(table))
    expected = expected or read(path)
    path.write_bytes(saved(table, above="Plant north, March\n"))
    assert read(path) == expected


@pytest.mark.parametrize(
    ("content", "nodes"),
    [
        ("von,nach\n0,1\n1,2", 3),
        ("Node A,Node B\nattic,kitchen", 2),
        ("Links, 2027\n0,1\n1,2", 3),
        ("My links\n0,1\n1,2", 3),
        ("node1,node2\nnode2,node3", 3),
        ("node1,node2\nnode3,node4", 4),
        ("0,1\n2,3\n3,4", 5),
        ("source,target\na,b\nc,d\nd,e", 5),
    ],
)
def test_the_first_edge_is_not_confused_with_a_header(tmp_path, content, nodes):
    (path := tmp_path / "edges.csv").write_text(content)
    assert len(read_edges(path).ids) == nodes


@pytest.mark.parametrize("top", ["here,there", "Plant north, March\nNode A,Node B"])
def test_a_line_that_can_be_a_header_or_an_edge_is_refused(tmp_path, top):
    (path := tmp_path / "edges.csv").write_text(f"{top}\nattic,kitchen\nkitchen,cellar")
    with pytest.raises(ConfigError, match=r"line 1 can be a header.* source,target"):
        read_edges(path)
