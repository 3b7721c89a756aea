"""Writes tar files whose bytes depend only on the names, modes, owners and contents of their members."""
import dataclasses
import gzip
import io
import pathlib
import stat
import tarfile
from collections.abc import Iterable

from .source import release_time


@dataclasses.dataclass(frozen=True)
class Member:
    """A file, or a folder if `content` is None."""

    name: str
    content: bytes | None
    mode: int = 0o644
    user: int = 0
    group: int = 0


def read_tree(folder: pathlib.Path, name: pathlib.PurePosixPath, user: int, group: int) -> list[Member]:
    """Returns the folder as `name`, and all that is below it."""
    return [Member(str(name / path.relative_to(folder)), None if path.is_dir() else path.read_bytes(),
                   stat.S_IMODE(path.stat().st_mode) & ~stat.S_ISGID, user, group)
            for path in [folder, *sorted(folder.rglob("*"))]]


def tar(members: Iterable[Member]) -> bytes:
    """Returns a tar file of the members, in their order."""
    written = io.BytesIO()
    with tarfile.open(fileobj=written, mode="w", format=tarfile.PAX_FORMAT) as archive:
        for member in members:
            entry = tarfile.TarInfo(member.name)
            entry.mode = member.mode
            entry.mtime = release_time()
            entry.uid = member.user
            entry.gid = member.group
            if member.content is None:
                entry.type = tarfile.DIRTYPE
            else:
                entry.size = len(member.content)
            archive.addfile(entry, io.BytesIO(member.content or b""))
    return written.getvalue()


def compress(content: bytes, level: int = 6) -> bytes:
    """Returns the content in gzip format, without a time."""
    return gzip.compress(content, compresslevel=level, mtime=0)
