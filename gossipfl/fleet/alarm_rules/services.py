"""Puts a message where each notification service looks for it."""

import json
import re
from collections.abc import Mapping
from typing import Any, Final
from urllib.parse import parse_qs, urlsplit

Message = Mapping[str, Any]
# Discord refuses longer texts.
_CONTENT_MAX: Final = 2000
_DISCORD_PATH: Final = re.compile(r"/api/(v\d+/)?webhooks/\d+/[^/]+/?")
_DISCORD_MARKUP: Final = re.compile(r"[\\*_~`|\[\]]")
_SLACK_PATH: Final = re.compile(r"/services/T\w+/B\w+/\w+")
# Servers of the workflows of Microsoft Teams.
_TEAMS: Final = (".logic.azure.com", ".api.powerplatform.com", ".webhook.office.com")
# Gotify's app shows a notification from priority 4 on. The default is 0.
_GOTIFY_PRIORITY: Final = 5
# With one of these in its query, an address tells ntfy itself what to show.
_NTFY_TEMPLATES: Final = frozenset(("tpl", "template", "m", "message"))


def split(message: Message) -> tuple[str, str]:
    """The title, and the lines below it with the link. No service accepts an empty second part."""
    below = "\n".join(filter(None, (message.get("body"), message.get("link"))))
    return (message["title"], below) if below else (message["cluster"], message["text"])


def encode(message: Message, host: str, target: str) -> tuple[bytes, dict[str, str]]:
    """The JSON text of a message for one address, and additional HTTP headers.

    target: path and query. A stored message can have only `text`.
    """
    text = message["text"]
    link = message.get("link", "")
    title, below = split(message)
    document = {**message, "message": text, "content": text[:_CONTENT_MAX]}
    _, _, path, query, _ = urlsplit(target)
    given = parse_qs(query)
    if host.lower().endswith(_TEAMS):
        document |= {"type": "message", "attachments": [_card(message)]}
    elif _DISCORD_PATH.fullmatch(path):
        words = _DISCORD_MARKUP.sub(r"\\\g<0>", text.removesuffix(link))
        content = words[: _CONTENT_MAX - len(link)] + link
        document |= {"content": content, "allowed_mentions": {"parse": []}}
    elif _SLACK_PATH.fullmatch(path):
        escaped = text.replace("&", "&amp;").replace("<", "&lt;").replace(">", "&gt;")
        document |= {"text": escaped, "mrkdwn": False}
    elif path.endswith("/message") and "token" in given:
        extras = {"client::notification": {"click": {"url": link}}} if link else {}
        document |= {"title": title, "message": below, "extras": extras}
        document |= {"priority": _GOTIFY_PRIORITY}
    return json.dumps(document).encode(), _ntfy_headers(message, set(given))


def _ntfy_headers(message: Message, given: set[str]) -> dict[str, str]:
    """An own ntfy server has no mark in its address. So all get these, and others ignore them.

    given: the names in the query, which headers would override.
    """
    headers = {}
    if message.get("link") and "click" not in given:
        headers["X-Click"] = message["link"]
    if not given & _NTFY_TEMPLATES:
        has_title = bool(message.get("body")) and not given & {"t", "title"}
        headers |= {"X-Template": "yes", "X-Message": "{{.body}}" if has_title else "{{.text}}"}
        headers |= {"X-Title": "{{.title}}"} if has_title else {}
    return headers


def _card(message: Message) -> dict[str, Any]:
    """An Adaptive Card. Unlike a TextBlock, a TextRun has no Markdown."""
    link = message.get("link", "")
    run = {"type": "TextRun", "text": message["text"].removesuffix(link).strip()}
    body = [{"type": "RichTextBlock", "inlines": [run]}]
    card = {"type": "AdaptiveCard", "version": "1.2", "body": body}
    if link:
        card["actions"] = [{"type": "Action.OpenUrl", "title": "Open the page", "url": link}]
    return {"contentType": "application/vnd.microsoft.card.adaptive", "content": card}
