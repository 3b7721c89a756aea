"""Packs the Helm chart as `helm package` does. Debian 12 has no package of helm."""
import pathlib

from .archive import Member, compress, tar
from .source import HELM, VERSION

CHART = HELM / "sterna"


def write_chart(folder: pathlib.Path) -> None:
    """Writes the chart's files, except those that match a pattern of .helmignore."""
    lines = (CHART / ".helmignore").read_text().splitlines()
    ignored = [line.strip("/ ") for line in lines if line.strip() and not line.startswith("#")]
    names = sorted(path.relative_to(CHART) for path in CHART.rglob("*") if path.is_file())
    members = [Member(f"sterna/{name}", (CHART / name).read_bytes()) for name in names
               if not any(part.match(pattern) for part in (name, *name.parents) for pattern in ignored)]
    (folder / f"sterna-{VERSION}.tgz").write_bytes(compress(tar(members)))
