"""Writes what a release says about its components: the bill of materials, and the licence notices."""
import json
import pathlib

from .components import Component
from .source import ROOT, VERSION, WORKSPACE

RULE = "\n\n" + "-" * 80 + "\n\n"


def notices(components: list[Component]) -> bytes:
    """Returns each licence text once, below the names of the components that have it."""
    users: dict[str, dict[str, None]] = {}
    for component in components:
        title = f"{component.name} {component.version}" + (f" ({component.licence})" if component.licence else "")
        for text in component.notices:
            users.setdefault(text.strip("\n"), {})[title] = None
    head = ("Sterna contains Rust's standard library (MIT OR Apache-2.0) and the following works of others.\n"
            "Where a work offers a choice of licences, all of its licence files are given.")
    return (RULE.join([head, *("\n".join([*titles, "", text]) for text, titles in users.items())]) + "\n").encode()


def add_notices(image: pathlib.Path, components: list[Component]) -> None:
    """Puts Sterna's licence and the notices into the root folder of an image."""
    folder = image / "usr/share/doc/sterna"
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "LICENSE").write_bytes((ROOT / "LICENSE").read_bytes())
    (folder / "THIRD-PARTY-NOTICES").write_bytes(notices(components))


def write_materials(program: list[Component], image: list[Component], architecture: str, folder: pathlib.Path) -> None:
    """Writes the bill of materials, in CycloneDX format."""
    only_in_image = {"properties": [{"name": "sterna:only-in", "value": "image"}]}
    materials = {
        "bomFormat": "CycloneDX", "specVersion": "1.5", "version": 1,
        "metadata": {"component": {"type": "application", "name": "sterna", "version": VERSION,
                                   "licenses": [{"expression": WORKSPACE["license"]}]}},
        "components": [*map(entry, program), *({**entry(component), **only_in_image} for component in image)]}
    (folder / f"sterna-{VERSION}-linux-{architecture}.cdx.json").write_text(json.dumps(materials, indent=1) + "\n")


def entry(component: Component) -> dict[str, object]:
    found: dict[str, object] = {"type": "library", "name": component.name, "version": component.version,
                                "bom-ref": f"{component.name}@{component.version}"}
    if component.purl:
        found["purl"] = component.purl
    if component.licence:
        found["licenses"] = [{"expression": component.licence}]
    if component.sha256:
        found["hashes"] = [{"alg": "SHA-256", "content": component.sha256}]
    return found
