"""Small files that other programs replace while the client runs."""

import codecs
import os
from pathlib import Path

from ._errors import InvalidError

type File = str | os.PathLike[str]

_MAX_SIZE = 1 << 20


class TextFile:
    """A file that is opened anew for each read. A pipe is read only once."""

    def __init__(self, path: File) -> None:
        self.path = Path(path).absolute()
        self._from_pipe: str | None = None

    def read(self) -> str:
        """Return the text without the byte order mark and the line ends that editors add."""
        if self._from_pipe is not None:
            return self._from_pipe
        try:
            with self.path.open("rb") as file:
                data = file.read(_MAX_SIZE + 1)
                is_pipe = not file.seekable()
        except OSError as error:
            raise InvalidError(f"{self.path} cannot be read: {error.strerror}") from None
        if len(data) > _MAX_SIZE:
            raise InvalidError(f"{self.path} is larger than 1 MiB")
        is_utf16 = data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
        text = data.decode("utf-16" if is_utf16 else "utf-8-sig", errors="replace").strip()
        if not text:
            raise InvalidError(f"{self.path} is empty")
        if is_pipe:
            self._from_pipe = text
        return text
