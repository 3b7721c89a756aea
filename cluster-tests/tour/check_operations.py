"""Checks of what an operator does: watch the mail, move it in, back it up, and lose a key or a node."""

import hmac
import imaplib
import json
from base64 import b64decode, b64encode

from installation import PORTS, STRANGER, Installation, Json
from peers import FAR
from programs import same, wait_for
from users import Browser, User, long_message, message, ok


def trace(installation: Installation) -> None:
    user = User.add(installation, "trace")
    queued = installation.deliver([user.address], message("traced"))

    def all_steps() -> Json:
        """Each node stores its steps after a delay, so they can appear in any order."""
        found = installation.sterna(f"trace --recipient {user.address} --outcome delivered", node=1)
        assert [one["id"] for one in found] in ([], [queued]), found
        steps = {step["step"]: step["details"] for one in found for step in one["steps"]}
        return steps if {"accepted", "filed"} <= steps.keys() else None

    same(wait_for("the trace", all_steps)["filed"]["folder"], "INBOX")


def statistics(installation: Installation) -> None:
    installation.sterna("domain add counted.test")
    user = User.add(installation, "ann@counted.test")
    for node in range(3):
        installation.deliver([user.address], message("counted"), node=node)
    user.submit([f"counted@{FAR}"], message("counted", author=user.address))

    def counts() -> tuple[int, int] | None:
        total = installation.sterna("statistics counted.test", node=1)["total"]
        return (total["received"], total["sent"]) if total["received"] >= 3 and total["sent"] else None

    same(wait_for("the counts of all nodes", counts, pause=1), (3, 1))


def webhooks(installation: Installation) -> None:
    user = User.add(installation, "webhooks")
    receiver = installation.peers.receiver
    url = f"https://{installation.peers.address}:{receiver.server_address[1]}/events"
    webhook = installation.sterna(f"webhook add {url} --events trace.filed", node=2)
    queued = installation.deliver([user.address], message("announced"))
    header, body = wait_for("the event", lambda: [one for one in receiver.requests if queued.encode() in one[1]])[0]
    event = json.loads(body)
    same((event["type"], event["data"]["details"]["recipient"]), ("trace.filed", user.address))
    key = b64decode(webhook["secret"].removeprefix("whsec_"))
    signed = f"{header['webhook-id']}.{header['webhook-timestamp']}.".encode() + body
    same(header["webhook-signature"], "v1," + b64encode(hmac.digest(key, signed, "sha256")).decode())
    installation.sterna(f"webhook delete --yes {webhook['id']}", node=1)


def importing(installation: Installation) -> None:
    """Another account of the installation stands for the former IMAP server."""
    former = User.add(installation, "import-former")
    user = User.add(installation, "import")
    former.append("Projects", message("by IMAP"), flags=r"\Flagged")
    source = f"{installation.address(0)} --port {PORTS['imaps']} --any-certificate --login {former.address} --password-stdin"
    # The second run must not copy the message again.
    for node in (2, 1):
        installation.sterna(f"import imap {user.address} {source}", node=node)
        same(user.subjects("Projects", node=0, criteria="FLAGGED"), ["by IMAP"])
    mbox = f"From {STRANGER} Mon Jan  4 09:00:00 2027\n".encode() + message("from a file").replace(b"\r\n", b"\n")
    upload: Json = {"files": [{"path": "Old.mbox", "file_octets": len(mbox), "octets": len(mbox), "modified": 0}]}
    request = f"POST /v1/accounts/{user.address}/import/files"
    Browser(user).http(2, request, json.dumps(upload).encode() + b"\n" + mbox, {"Content-Type": "application/octet-stream"}).json()
    same(user.subjects("Old"), ["from a file"])


def backup(installation: Installation) -> None:
    user = User.add(installation, "backup")
    contents = [message("short"), long_message("backed up")]
    user.append("Work", *contents, flags=r"\Flagged")
    installation.sterna("backup run", node=1)
    with user.imap() as client:
        ok(client.delete("Work"))
    installation.sterna("backup verify")
    installation.sterna(f"backup restore --account {user.address} --folder Work", node=2)
    same([mail.content for mail in user.mails("Work", criteria="FLAGGED")], contents)


def key_rotation(installation: Installation) -> None:
    user = User.add(installation, "key-rotation")
    contents = [long_message("before the rotation"), long_message("after the rotation")]
    user.append("INBOX", contents[0])
    former = installation.command(0, ["cluster", "key"])
    same(installation.sterna("cluster key rotate", node=2)["pending_nodes"], [])
    keys = {installation.command(node, ["cluster", "key"]) for node in range(3)}
    assert len(keys) == 1 and former not in keys, "the nodes lack a common new key"
    user.append("INBOX", contents[1])
    same([mail.content for mail in user.mails()], contents)
    same(installation.sterna("bodies verify --read", node=2)["problems"], [])


def killed_node(installation: Installation) -> None:
    """Kills the node that has just acknowledged mail."""
    user = User.add(installation, "killed-node")
    contents = {"first": long_message("first"), "second": message("second")}
    for content in contents.values():
        installation.deliver([user.address], content)
    installation.kill(0)
    try:
        if len(installation.addresses) > 1:
            # Clients retry while the others elect a leader. SMTP's errors are a kind of OSError.
            wait_for("another node", lambda: installation.deliver([user.address], message("third"), node=1), (OSError,))
            wait_for("all mail", lambda: set(user.subjects(node=2)) == {*contents, "third"}, (imaplib.IMAP4.error,), pause=1)
    finally:
        installation.revive(0)
    for subject, content in contents.items():
        assert user.await_mail(subject, node=0).content.endswith(content), f"'{subject}' has changed"
