"""Checks of the mail protocols."""

import hashlib
import poplib
import re
import smtplib
import socket
from base64 import b64decode, b64encode

from installation import DOMAIN, PORTS, Installation
from peers import FAR
from programs import TIMEOUT_SECONDS, run, same, wait_for
from users import User, long_message, message, ok


def receiving(installation: Installation) -> None:
    user = User.add(installation, "receiving")
    for subject, content in (("short", message("short")), ("long", long_message("long"))):
        installation.deliver([user.address], content)
        mail = user.await_mail(subject)
        assert mail.content.endswith(content), "the message has changed"
        assert "spf=pass" in mail.header["Authentication-Results"], mail.header["Authentication-Results"]
    for recipient in (f"unknown@{DOMAIN}", f"relayed@{FAR}"):
        try:
            installation.deliver([recipient], message("refused"))
        except smtplib.SMTPResponseException as error:
            same(error.smtp_code // 100, 5)
        else:
            raise AssertionError(f"mail for {recipient} was accepted")


def dkim_tags(text: str) -> dict[str, str]:
    return dict(tag.split("=", 1) for tag in "".join(text.split()).split(";") if tag)


def verify_dkim(installation: Installation, content: bytes) -> None:
    """Verifies the RSA signature with the DNS record that the server asks to publish (RFC 6376 §3.4, §3.7)."""
    header, _, body = content.decode().partition("\r\n\r\n")
    lines = (line.split(":", 1) for line in re.sub(r"\r\n(?=[ \t])", "", header).split("\r\n"))
    fields = [(name.lower(), " ".join(value.split())) for name, value in lines]
    [signature] = [value for name, value in fields if name == "dkim-signature" and "a=rsa-sha256" in value]
    tags = dkim_tags(signature)
    same((tags["d"], tags["c"]), (DOMAIN, "relaxed/relaxed"))
    # The relaxed form does not change the bodies of `message`.
    same(b64decode(tags["bh"]), hashlib.sha256(body.encode()).digest())
    signed = ""
    for name in tags["h"].lower().split(":"):
        if found := [field for field in fields if field[0] == name]:
            fields.remove(found[-1])
            signed += f"{name}:{found[-1][1]}\r\n"
    signed += "dkim-signature:" + re.sub(r"\bb=[^;]*", "b=", signature)
    records = installation.sterna(f"domain dns {DOMAIN}", node=1)
    [record] = [one["value"] for one in records if one["name"] == f"{tags['s']}._domainkey.{DOMAIN}"]
    files = installation.peers.files
    (files / "dkim.key").write_bytes(b64decode(dkim_tags(record)["p"]))
    (files / "dkim.signature").write_bytes(b64decode(tags["b"]))
    (files / "dkim.signed").write_bytes(signed.encode())
    run("openssl", "dgst", "-sha256", "-keyform", "DER", "-verify", files / "dkim.key",
        "-signature", files / "dkim.signature", files / "dkim.signed")


def submission(installation: Installation) -> None:
    user = User.add(installation, "submission")
    user.submit([f"signed@{FAR}"], message("signed", author=user.address))
    [content] = installation.peers.mail_host.mail_for(f"signed@{FAR}")
    verify_dkim(installation, content)
    with smtplib.SMTP(installation.address(1), PORTS["submission"], "laptop", TIMEOUT_SECONDS) as smtp:
        smtp.starttls(context=installation.tls)
        smtp.ehlo()
        same(smtp.mail(user.address)[0], 530)
        smtp.login(user.address, user.password)
        smtp.sendmail(user.address, [user.address], message("to myself", author=user.address))
    user.await_mail("to myself", node=2)


def outgoing(installation: Installation) -> None:
    user = User.add(installation, "outgoing")
    host = installation.peers.mail_host
    host.refusals |= {f"late@{FAR}": "450 4.2.1 Come back later", f"gone@{FAR}": "550 5.1.1 No such user"}
    queued = user.submit([f"late@{FAR}"], message("deferred", author=user.address))
    failure = wait_for("a deferral", lambda: installation.sterna(f"queue show {queued}", node=1)["recipients"][0]["last_failure"])
    same(failure["status"], "4.2.1")
    del host.refusals[f"late@{FAR}"]
    installation.sterna(f"queue retry {queued}", node=2)
    assert b"Subject: deferred" in host.mail_for(f"late@{FAR}")[0]
    user.submit([f"gone@{FAR}"], message("bounced", author=user.address))
    [bounce] = wait_for("the bounce", user.mails)
    assert bounce.header.get_content_type() == "multipart/report" and b"No such user" in bounce.content, bounce.content
    wait_for("an empty queue", lambda: not installation.sterna(f"queue list --sender {user.address}", node=1))
    same(len(host.received[f"late@{FAR}"]), 1)


def imap(installation: Installation) -> None:
    user = User.add(installation, "imap")
    with user.imap(node=2) as idler:
        ok(idler.select("INBOX"))
        idler.send(b"t IDLE\r\n")
        assert idler.readline().startswith(b"+")
        user.append("INBOX", message("stays"), message("moves"))
        while b" EXISTS" not in (line := idler.readline()):
            assert line.startswith(b"*"), line
        idler.send(b"DONE\r\n")
        while (line := idler.readline()).startswith(b"*"):
            pass
        assert line.startswith(b"t OK"), line
    with user.imap() as client:
        ok(client.create("Work"))
        ok(client.select("INBOX"))
        ok(client.store("2", "+FLAGS", r"(\Flagged)"))
        ok(client.uid("MOVE", "2", "Work"))
        ok(client.rename("Work", "Done"))
    same(user.subjects(), ["stays"])
    same(user.subjects("Done", criteria="FLAGGED"), ["moves"])


def pop3(installation: Installation) -> None:
    user = User.add(installation, "pop3")
    content = message("fetched")
    user.append("INBOX", content, message("left"))
    client = poplib.POP3_SSL(installation.address(2), PORTS["pop3s"], timeout=TIMEOUT_SECONDS, context=installation.tls)
    client.user(user.address)
    client.pass_(user.password)
    same(client.retr(1)[1], content.splitlines())
    client.dele(1)
    client.quit()
    same(user.subjects(), ["left"])


def jmap(installation: Installation) -> None:
    user = User.add(installation, "jmap")
    state = user.jmap(1, "Email/get", ids=[])["state"]
    [drafts] = user.jmap(0, "Mailbox/query", filter={"role": "drafts"})["ids"]
    draft = {"mailboxIds": {drafts: True}, "from": [{"email": user.address}], "to": [{"email": f"jmap@{FAR}"}], "subject": "draft"}
    created = user.jmap(0, "Email/set", create={"new": draft})["created"]["new"]["id"]
    same(user.jmap(1, "Email/changes", sinceState=state)["created"], [created])
    user.jmap(2, "Email/set", update={created: {"keywords/$flagged": True}})
    same(user.subjects("Drafts", criteria="FLAGGED"), ["draft"])
    identity = user.jmap(2, "Identity/get")["list"][0]["id"]
    user.jmap(1, "EmailSubmission/set", create={"new": {"identityId": identity, "emailId": created}})
    assert b"Subject: draft" in installation.peers.mail_host.mail_for(f"jmap@{FAR}")[0]


def search(installation: Installation) -> None:
    user = User.add(installation, "search")
    fields = "Content-Type: application/rtf\r\nContent-Disposition: attachment\r\n"
    # With the escape for "t", only a reader of RTF finds the word.
    user.append("INBOX", message("text", "A tern has landed."), message("document", r"{\rtf1 The alba\'74ross}", fields))
    same(user.subjects(criteria="BODY landed"), ["text"])
    # Only the index has the text of documents. Without the command, it takes up to an hour.
    installation.sterna(f"search rebuild {user.address}", node=2)
    same(wait_for("the index", lambda: user.subjects(criteria="BODY albatross"), pause=1), ["document"])
    same(len(user.jmap(2, "Email/query", filter={"text": "albatross"})["ids"]), 1)


def manage_sieve(user: User, *commands: str) -> None:
    """Logs in, and runs commands that must succeed (RFC 5804)."""

    def ask(connection: socket.socket, command: str = "") -> None:
        with connection.makefile("rb", buffering=0) as responses:
            if command:
                connection.sendall(f"{command}\r\n".encode())
            while (line := responses.readline()).startswith(b'"'):
                pass
            assert line.startswith(b"OK"), line

    login = b64encode(f"\0{user.address}\0{user.password}".encode()).decode()
    with socket.create_connection((user.installation.address(2), PORTS["sieve"]), TIMEOUT_SECONDS) as plain:
        ask(plain)
        ask(plain, "STARTTLS")
        with user.installation.tls.wrap_socket(plain) as secure:
            for command in ("", f'AUTHENTICATE "PLAIN" "{login}"', *commands, "LOGOUT"):
                ask(secure, command)


def sieve(installation: Installation) -> None:
    user = User.add(installation, "sieve")
    script = f'require "fileinto"; if header :is "subject" "invoice" {{ fileinto "Archive"; redirect "books@{FAR}"; }}'
    manage_sieve(user, f'PUTSCRIPT "rules" {{{len(script)}+}}\r\n{script}', 'SETACTIVE "rules"')
    for subject in ("invoice", "other"):
        installation.deliver([user.address], message(subject))
    user.await_mail("invoice", "Archive")
    user.await_mail("other")
    user.await_mail("Your mail is forwarded")
    same(sorted(user.subjects()), ["Your mail is forwarded", "other"])
    assert b"Subject: invoice" in installation.peers.mail_host.mail_for(f"books@{FAR}")[0]
