"""Writes the image that the target `compiled` of helm/Dockerfile describes, without a container engine.

The archive is an OCI image layout. It also has the file manifest.json, which `docker load` needs before Docker 25.
"""
import datetime
import hashlib
import json
import pathlib
import re
import shlex
import sys
from typing import Any

from .archive import Member, compress, read_tree, tar
from .source import HELM, VERSION, release_time

MEDIA_TYPE = "application/vnd.oci.image."
# Debian's names of architectures, where OCI has others.
OCI_ARCHITECTURES = {"i386": "386", "ppc64el": "ppc64le", "armhf": "arm"}


class Recipe:
    """What the stages `base` and `compiled` of the Dockerfile say. Exits at an instruction that it cannot follow."""

    def __init__(self) -> None:
        self.config: dict[str, Any] = {}
        # User, group, source and target of each COPY.
        self.copies: list[tuple[str, ...]] = []
        stage = ""
        for line in (HELM / "Dockerfile").read_text().replace("\\\n", " ").splitlines():
            instruction, _, rest = line.strip().partition(" ")
            if instruction == "FROM":
                stage = rest
            elif instruction and instruction[0] != "#" and stage in ("scratch AS base", "base AS compiled"):
                self.follow(instruction, rest)
        if not self.copies:
            sys.exit("helm/Dockerfile has no stage `FROM base AS compiled` that copies files")

    def follow(self, instruction: str, rest: str) -> None:
        match instruction:
            case "ENV":
                self.config.setdefault("Env", []).extend(shlex.split(rest))
            case "LABEL":
                self.config.setdefault("Labels", {}).update(pair.split("=", 1) for pair in shlex.split(rest))
            case "USER":
                self.config["User"] = rest
            case "VOLUME":
                self.config.setdefault("Volumes", {}).update({path: {} for path in rest.split()})
            case "EXPOSE":
                ports = [port if "/" in port else f"{port}/tcp" for port in rest.split()]
                self.config.setdefault("ExposedPorts", {}).update({port: {} for port in ports})
            case "ENTRYPOINT" | "CMD" if rest.startswith("["):
                self.config[instruction.capitalize()] = json.loads(rest)
            case "COPY" if found := re.fullmatch(r"--chown=(\d+):(\d+) (\S+/) /(\S*)", rest):
                self.copies.append(found.groups())
            case _:
                sys.exit(f"helm/release_files/image.py cannot follow `{instruction} {rest}` of helm/Dockerfile")

    def layer(self, context: pathlib.Path) -> bytes:
        """Returns the image's files as a tar file."""
        members: dict[str, Member] = {}
        for user, group, source, target in self.copies:
            name = pathlib.PurePosixPath(target)
            for parent in map(str, name.parents):
                members.setdefault(parent, Member(parent, None, 0o755))
            members |= {member.name: member for member in read_tree(context / source, name, int(user), int(group))}
        return tar(members[name] for name in sorted(members) if name != ".")


def digest(content: bytes) -> str:
    return f"sha256:{hashlib.sha256(content).hexdigest()}"


def path(content: bytes) -> str:
    return "blobs/" + digest(content).replace(":", "/")


def descriptor(kind: str, content: bytes) -> dict[str, object]:
    return {"mediaType": MEDIA_TYPE + kind, "digest": digest(content), "size": len(content)}


def encode(document: object) -> bytes:
    return json.dumps(document, sort_keys=True, separators=(",", ":")).encode()


def write_image(recipe: Recipe, context: pathlib.Path, architecture: str, folder: pathlib.Path) -> None:
    """Writes the image sterna:VERSION, from the files that helm/image-files has collected in `context`."""
    files = recipe.layer(context)
    layer = compress(files)
    created = datetime.datetime.fromtimestamp(release_time(), datetime.UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
    platform = {"os": "linux", "architecture": OCI_ARCHITECTURES.get(architecture, architecture)}
    config = encode({
        **platform, "created": created, "config": recipe.config,
        "rootfs": {"type": "layers", "diff_ids": [digest(files)]},
        "history": [{"created": created, "created_by": "helm/package"}]})
    manifest = encode({
        "schemaVersion": 2, "mediaType": MEDIA_TYPE + "manifest.v1+json",
        "config": descriptor("config.v1+json", config), "layers": [descriptor("layer.v1.tar+gzip", layer)],
        "annotations": {"org.opencontainers.image.version": VERSION}})
    # The first is the name under which a kubelet looks for sterna:VERSION.
    names = {"io.containerd.image.name": f"docker.io/library/sterna:{VERSION}",
             "org.opencontainers.image.ref.name": VERSION}
    index = encode({
        "schemaVersion": 2, "mediaType": MEDIA_TYPE + "index.v1+json",
        "manifests": [{**descriptor("manifest.v1+json", manifest), "platform": platform, "annotations": names}]})
    for_docker = encode([{"Config": path(config), "RepoTags": [f"sterna:{VERSION}"], "Layers": [path(layer)]}])
    (folder / f"sterna-{VERSION}-image-{architecture}.tar").write_bytes(tar([
        Member("oci-layout", encode({"imageLayoutVersion": "1.0.0"})),
        Member("index.json", index), Member("manifest.json", for_docker),
        Member("blobs", None, 0o755), Member("blobs/sha256", None, 0o755),
        *(Member(path(blob), blob) for blob in (manifest, config, layer))]))
