"""Proposes the schema for a folder of pictures."""

import re
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from typing import Final

import attrs

from gossipfl.common.listing import count_of, escaped, first_names
from gossipfl.data.format import FileFormat
from gossipfl.data.pictures.decoding import load_pillow
from gossipfl.data.pictures.weights import WEIGHTS_SHA256
from gossipfl.data.recordings.clips import Collection, find_recordings
from gossipfl.data.recordings.folder import VALIDATION, picture_part
from gossipfl.data.schema import Schema
from gossipfl.data.schema_inference.choices import Choices
from gossipfl.data.schema_inference.recordings import aim_of
from gossipfl.data.transforms.picture_inputs import Kind, PictureInputs

# Chosen by cross-validation; see docs/measurements/pictures.md.
SIDES: Final[dict[Kind, int]] = {"pretrained": 224, "patches": 128, "pixels": 32}
PICTURES_ADVISED: Final = 5


@attrs.frozen(eq=False)
class PicturesProposal:
    """It has the members of `RecordingsProposal` that commands show."""

    schema: Schema
    collection: Collection

    @property
    def notes(self) -> tuple[str, ...]:
        schema = self.schema
        found = self.collection
        text = count_of(len(found.clips), "picture")
        if schema.target != ("none",):
            aim = f"{len(schema.classes)} classes" if schema.classes else "values"
            shown = found.shown(found.target)
            text += f"; {aim} from " + re.sub(r"^(folder\d) \(", r"folder names (\1, ", shown)
        if found.group and schema.classes:
            groups = len({clip.group for clip in found.clips})
            text += f"; {groups:,} groups from {found.shown(found.group)}"
        return (escaped(text),)

    @property
    def hints(self) -> tuple[str, ...]:
        clips = self.collection.clips if self.schema.classes else ()
        counts = Counter(clip.labels[0] for clip in clips if clip.labels)
        few = [repr(label) for label, count in counts.items() if count < PICTURES_ADVISED]
        text = f"fewer than {PICTURES_ADVISED} pictures of {first_names(few, 5)}; add some"
        parts = {clip.name.partition("/")[0] for clip in self.collection.clips}
        used = sorted(each for each in parts if picture_part(each) in VALIDATION)
        mixed = (f"{each}/ is trained on too, so it is no test of the model" for each in used)
        return (text,) * bool(few) + (*mixed,)

    @property
    def doubts(self) -> tuple[str]:
        """Advice for a model that is no better than a guess."""
        found = self.collection
        text = (
            f"the model has not learnt the labels from {found.shown(found.target)}; if they are "
            f"not the ones you mean, {found.choice}"
        )
        return (escaped(text),)


def propose_pictures(
    path: Path,
    target: Sequence[str],
    choices: Choices,
    given: FileFormat,
    kind: Kind,
    side: int = 0,
    *,
    needs_target: bool = True,
) -> PicturesProposal:
    """It decodes no picture. Raises ConfigError and DataError.

    side: 0 for the usual one of the kind. For the others, see `propose_recordings`.
    """
    load_pillow()
    found = find_recordings(path, given, target=target)
    aim = aim_of(found, choices, is_chosen=bool(target)) if needs_target else {"target": "none"}
    weights = "" if kind == "pixels" else WEIGHTS_SHA256
    pictures = PictureInputs(kind=kind, side=side or SIDES[kind], weights=weights)
    dimensions = () if pictures.is_pretrained else pictures.shape
    schema = Schema(columns=pictures.inputs, dimensions=dimensions, pictures=pictures, **aim)
    return PicturesProposal(schema, found)
