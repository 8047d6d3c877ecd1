"""What differs between a folder of recordings and a folder of pictures.

Code that handles both asks `medium_of(schema)`, so that it needs no case for pictures.
"""

from pathlib import Path
from typing import ClassVar

from attrs import frozen

from gossipfl.common.arrays import Float32Array
from gossipfl.data.dataset import Dataset
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.picture_inputs import PictureInputs


@frozen
class Medium:
    """The defaults describe recordings, whose files have many windows each.

    files: what messages call the files.  ending: that of a typical file.
    is_pictures: whether each file is a picture, and so exactly one example.
    """

    files: ClassVar[str] = "recordings"
    ending: ClassVar[str] = "wav"
    is_pictures: ClassVar[bool] = False

    @property
    def needs_network(self) -> bool:
        """Whether the pretrained network computes the inputs."""
        return False

    @property
    def has_masks(self) -> bool:
        """Whether a folder can have masks of defects, which are no examples."""
        return False

    def describe(self) -> str:
        """Says what the model's inputs are made from."""
        return "readings"

    def read_whole(self, path: Path) -> Float32Array | None:
        """The inputs of a file that is one example, or None if it has windows. Raises DataError."""
        return None

    def grouped(self, examples: Dataset) -> Dataset:
        """Adds the groups that validation has to keep together, beyond those of the files."""
        return examples


@frozen
class Pictures(Medium):
    files: ClassVar[str] = "pictures"
    ending: ClassVar[str] = "jpg"
    is_pictures: ClassVar[bool] = True

    inputs: PictureInputs

    @property
    def needs_network(self) -> bool:
        return self.inputs.is_pretrained

    @property
    def has_masks(self) -> bool:
        return self.inputs.kind == "patches"

    def describe(self) -> str:
        return self.inputs.describe()

    def read_whole(self, path: Path) -> Float32Array:
        from gossipfl.data.pictures.inputs import read_picture  # needs the extra `pictures`

        return read_picture(path, self.inputs)

    def grouped(self, examples: Dataset) -> Dataset:
        from gossipfl.data.pictures.near_equal import with_near_equal

        return with_near_equal(examples)


def medium_of(schema: Schema) -> Medium:
    """Two results are equal if their models turn the same file into the same example."""
    return Pictures(schema.pictures) if schema.pictures else Medium()
