"""Writes SHA256SUMS, and signs it with an SSH key (`ssh-keygen -Y`)."""
import hashlib
import pathlib
import shutil
import subprocess
import sys
import tempfile

from .source import ROOT

CHECKSUMS = "SHA256SUMS"
SIGNATURE = "SHA256SUMS.sig"
# A signature is valid only for its namespace, so nothing else that the key has signed passes as a release.
NAMESPACE = "sterna-release"


def sign(content: bytes, key: pathlib.Path) -> bytes:
    """Returns the signature. ssh-keygen asks for the key's passphrase, or uses ssh-agent."""
    with tempfile.TemporaryDirectory() as folder:
        # With the content on its standard input, ssh-keygen may not ask on the terminal.
        file = pathlib.Path(folder, CHECKSUMS)
        file.write_bytes(content)
        if subprocess.run(["ssh-keygen", "-q", "-Y", "sign", "-n", NAMESPACE, "-f", key, file], check=False).returncode:
            sys.exit(f"cannot sign with {key}: --key takes a private SSH key, or the public key of one in ssh-agent")
        return pathlib.Path(folder, SIGNATURE).read_bytes()


def check_key(key: pathlib.Path, published: pathlib.Path | None) -> None:
    """Exits unless the key can sign, and is outside the clone and the folder that will be published."""
    for folder, risk in ((ROOT, "committed"), (published, "published")):
        if folder and key.resolve().is_relative_to(folder.resolve()):
            sys.exit(f"the key {key} is in {folder}, where it could be {risk}: keep it in another folder")
    if not shutil.which("ssh-keygen"):
        sys.exit("--key needs ssh-keygen (Debian: openssh-client)")
    sign(b"", key)


def write_checksums(folder: pathlib.Path, names: list[str], key: pathlib.Path | None) -> list[str]:
    """Writes the checksums of these files, and with a key their signature. Returns the names of the new files."""
    (folder / SIGNATURE).unlink(missing_ok=True)
    sums = "".join(f"{hashlib.sha256((folder / name).read_bytes()).hexdigest()}  {name}\n" for name in names).encode()
    (folder / CHECKSUMS).write_bytes(sums)
    if not key:
        print("The release is NOT SIGNED. To sign it, add --key FILE.", file=sys.stderr)
        return [CHECKSUMS]
    (folder / SIGNATURE).write_bytes(sign(sums, key))
    return [CHECKSUMS, SIGNATURE]
