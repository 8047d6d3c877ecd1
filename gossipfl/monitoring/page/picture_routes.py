"""The routes for cameras. The query has `name`, the machine, and `camera`.

All are POST, also those that only read. So the guard gives a picture only to a request that could
change something, and not to a reverse proxy without a password, which can read the rest.
"""

from base64 import b64encode
from collections.abc import Awaitable, Callable
from http import HTTPStatus
from typing import Any

from gossipfl.monitoring.page.messages import (
    Handler,
    Request,
    Response,
    Routes,
    as_json,
    say,
)
from gossipfl.monitoring.page.steering_routes import report
from gossipfl.monitoring.pictures.album import Album, Camera
from gossipfl.sources.live.viewfinder import REGION_MIN, Shot, parse_region


def picture_routes(album: Album) -> Routes:
    """A table for the page of a device, and for no other."""

    async def list_cameras(request: Request) -> Response:
        cameras = album.cameras(request.query.get("name", ""))
        found = [_describe_camera(each) | {"kept_ms": album.kept(each)} for each in cameras]
        return as_json({"cameras": found, "problem": album.problem})

    async def show(camera: Camera, request: Request) -> Response:
        try:
            time_ms = int(request.query["time_ms"]) if "time_ms" in request.query else None
        except ValueError:
            return say(HTTPStatus.BAD_REQUEST, "time_ms is one of kept_ms in /cameras")
        if (found := await album.read(camera, time_ms)) is None:
            return say(HTTPStatus.NOT_FOUND, "The device does not have this picture.")
        usual = found.usual and _describe_shot(found.usual)
        return as_json(_describe_shot(found.shot) | {"usual": usual, "marks": found.marks})

    async def frame(camera: Camera, request: Request) -> Response:
        try:
            region = parse_region(request.query["region"])
        except KeyError, ValueError:
            rule = f"within the picture, and has at least {REGION_MIN:.0%} of its width and height"
            return say(HTTPStatus.BAD_REQUEST, f"A region lies {rule}.")
        return await report(album.frame(camera, region))

    def of_camera(handle: Callable[[Camera, Request], Awaitable[Response]]) -> Handler:
        async def find(request: Request) -> Response:
            for camera in album.cameras(request.query.get("name", "")):
                if camera.name == request.query.get("camera", ""):
                    return await handle(camera, request)
            return say(HTTPStatus.NOT_FOUND, "this device has no such camera")

        return find

    return {
        ("POST", "/cameras"): list_cameras,
        ("POST", "/picture"): of_camera(show),
        ("POST", "/region"): of_camera(frame),
    }


def _describe_camera(camera: Camera) -> dict[str, Any]:
    own = camera.viewfinder
    return {
        **{"name": camera.name, "row_s": camera.row_s},
        **{"region": own.region, "changed_s": own.changed_s},
        "newest_s": own.shots[-1].time_s if own.shots else None,
    }


def _describe_shot(shot: Shot) -> dict[str, Any]:
    return {"time_s": shot.time_s, "region": shot.region, "jpeg": b64encode(shot.jpeg).decode()}
