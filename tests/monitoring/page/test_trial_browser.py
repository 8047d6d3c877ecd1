"""The form in which the owner tries and teaches the model, in a real browser without a node."""

import json
from contextlib import asynccontextmanager

import pytest

from gossipfl.monitoring.page.call_routes import call_routes
from tests.monitoring.page.browser import PROGRAM, open_browser
from tests.monitoring.page.client import serving
from tests.monitoring.page.rooms import Rooms

pytestmark = [
    pytest.mark.skipif(PROGRAM is None, reason="no Chromium is installed"),
    pytest.mark.long,
]

FLOW = {"name": "flow", "kind": "number", "example": 4, "importance": 1}
MODEL = {"rows": 1, "inputs": [FLOW], "targets": ["leak"], "classes": [], "has_classes": False}
MODEL |= {"takes_lessons": True, "takes_new_readings": True, "note": "", "lessons": [], "count": 0}
ANSWER = {"target": "leak", "class": "large", "probability": 0.35, "baseline": 0.5}
ANSWER |= {"contributions": {"flow": 0.42}, "missing": [], "outside": ["flow"]}


@asynccontextmanager
async def trying(lessons, answer=lambda: ANSWER, model=MODEL):
    async def call(name, body):
        if name == "learn":
            lessons.append(json.loads(body))
        return {"teaching": model, "predict": answer(), "learn": {"rows": 1}}[name]

    async with (
        serving(lambda server: Rooms().routes(server, calls=call_routes(call))) as (_, port),
        open_browser() as tab,
    ):
        await tab.open(f"http://127.0.0.1:{port}/")
        await tab.wait("document.querySelector('#trial output')")
        yield tab
        assert tab.complaints == []


async def teach(tab, **texts):
    for name, text in texts.items():
        field = f"document.querySelector('#trial [name={name}]')"
        await tab.run(f"{field}.focus(); {field}.select()")
        await tab.call("Input.insertText", text=text)
    await tab.run("document.querySelector('#teach button').click()")


async def see(tab, selector, text):
    await tab.wait(f"document.querySelector('{selector}').textContent.includes('{text}')")


async def test_a_number_field_takes_a_time_of_day():
    lessons = []
    async with trying(lessons) as tab:
        await teach(tab, flow="19:15", leak="1")
        await see(tab, "#teach", "Stored")
        assert lessons[-1]["readings"] == {"flow": "19:15"}


async def test_a_typed_number_is_read_as_meant_or_refused_and_can_be_withdrawn():
    lessons = []
    async with trying(lessons) as tab:
        for text in ("1,500", "-12,345", "1.234,5", "1 500", "3 bar", "0x10", "1e999", "NaN"):
            await teach(tab, flow="1", leak=text)
            await see(tab, "#teach", f"leak: “{text}”")
        await teach(tab, flow="1,500", leak="1")
        for part in ("#teach", "#trial-answer"):
            await see(tab, part, "flow: “1,500” can mean two numbers. Write 1500 or 1.500.")
        assert lessons == []

        for text, number in {"0,002": 0.002, " -1.500": -1.5, "2e3": 2000, "0": 0}.items():
            await teach(tab, flow="3,5", leak=text)
            await see(tab, "#teach", f"Stored {number} for")
            assert lessons[-1]["readings"] == {"flow": 3.5}
            assert lessons[-1]["value"] == {"leak": number}

        await tab.run("document.querySelector('#teach [role=status] button').click()")
        await see(tab, "#teach", "Withdrawn")
        *_, lesson, withdrawal = lessons
        assert lesson["id"].startswith("gossipfl-page-")
        assert withdrawal == {"id": lesson["id"], "machine": lesson["machine"], "withdraw": True}


async def test_a_reading_of_texts_takes_a_new_one():
    lessons = []
    day = {"name": "day", "kind": "category", "values": ["work", "rest"], "example": "work"}
    async with trying(lessons, model=MODEL | {"inputs": [day]}) as tab:
        await tab.run("document.querySelector('#trial [name=day]').focus()")
        await tab.press("End", 35)
        await teach(tab, day="holiday", leak="2")
        await see(tab, "#teach", "Stored 2")
        assert lessons[-1]["readings"] == {"day": "holiday"}


async def test_the_reasons_add_up_to_a_lowered_probability():
    async with trying([]) as tab:
        reasons = await tab.run("document.querySelector('#trial ul').textContent")
        assert reasons == "missing or unusual inputs\N{MINUS SIGN}57 %flow+42 %"


async def test_enter_teaches_and_the_answer_follows_a_lesson_and_its_withdrawal():
    lessons = []
    later = []

    def answer():
        is_taught = bool(lessons) and "withdraw" not in lessons[-1]
        value = lessons[-1]["value"]["leak"] + sum(later) if is_taught else 20.8
        return {"target": "leak", "value": value, "unit": "l", "missing": [], "outside": []}

    async with trying(lessons, answer) as tab:
        await see(tab, "#trial output", "20.8 l")
        await tab.run("document.querySelector('#teach [name=leak]').focus()")
        await tab.call("Input.insertText", text="23")
        await tab.press("Enter", 13)
        await see(tab, "#trial output", "23 l")
        later.append(0.5)  # as after the next round
        await see(tab, "#trial output", "23.5 l")
        await tab.run("document.querySelector('#teach [role=status] button').click()")
        await see(tab, "#trial output", "20.8 l")
        assert [lesson.get("value") for lesson in lessons] == [{"leak": 23}, None]
