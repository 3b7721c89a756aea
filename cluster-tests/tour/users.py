"""A user with mail programs and a browser, and the messages that it sends and gets."""

import email
import imaplib
import random
import smtplib
from base64 import b64encode, encodebytes
from email.message import Message
from email.utils import formatdate, make_msgid
from typing import Any

from installation import (
    DOMAIN,
    PASSWORD,
    PORTS,
    STRANGER,
    Installation,
    Json,
    Response,
    transfer,
)
from programs import TIMEOUT_SECONDS, wait_for


def message(subject: str, text: str = "Hello.", fields: str = "", author: str = STRANGER) -> bytes:
    """Returns a message. Each line of `fields` ends with CRLF."""
    header = f"From: {author}\r\nSubject: {subject}\r\nDate: {formatdate()}\r\nMessage-ID: {make_msgid(domain=DOMAIN)}\r\n"
    return f"{header}{fields}\r\n{text}\r\n".encode()


def long_message(subject: str) -> bytes:
    """Returns a message that is too long for the metadata, so that it goes to the bucket or the folder at once."""
    text = encodebytes(random.Random(subject).randbytes(400_000)).decode().replace("\n", "\r\n")
    return message(subject, text, "Content-Type: application/octet-stream\r\nContent-Transfer-Encoding: base64\r\n")


def ok(result: tuple[str, list[Any]]) -> list[Any]:
    """Returns the data of an IMAP command that must succeed."""
    assert result[0] == "OK", result
    return [item for item in result[1] if item is not None]


class Mail:
    """A stored message."""

    def __init__(self, attributes: bytes, content: bytes) -> None:
        self.flags = {flag.decode() for flag in imaplib.ParseFlags(attributes)}
        self.content = content
        self.header: Message = email.message_from_bytes(content)
        self.subject: str = self.header.get("Subject", "")


class User:
    """Unless a check names a node, a user writes on node 0 and reads on node 1."""

    def __init__(self, installation: Installation, name: str, password: str = PASSWORD) -> None:
        self.installation = installation
        self.address = name if "@" in name else f"{name}@{DOMAIN}"
        self.password = password

    @classmethod
    def add(cls, installation: Installation, name: str, *options: str) -> "User":
        user = cls(installation, name)
        installation.sterna(f"account add {user.address} --password-stdin", *options, node=2)
        return user

    def submit(self, recipients: list[str], content: bytes) -> str:
        """Returns the queue id."""
        address = self.installation.address(0)
        tls = self.installation.tls
        with smtplib.SMTP_SSL(address, PORTS["submissions"], "laptop", timeout=TIMEOUT_SECONDS, context=tls) as smtp:
            smtp.login(self.address, self.password)
            return transfer(smtp, self.address, recipients, content)

    def imap(self, node: int = 0) -> imaplib.IMAP4:
        address = self.installation.address(node)
        client = imaplib.IMAP4_SSL(address, PORTS["imaps"], ssl_context=self.installation.tls, timeout=TIMEOUT_SECONDS)
        client.login(self.address, self.password)
        return client

    def can_log_in(self, node: int = 1) -> bool:
        try:
            self.imap(node).logout()
        except imaplib.IMAP4.error as error:
            if "UNAVAILABLE" in str(error) or isinstance(error, imaplib.IMAP4.abort):
                raise
            return False
        return True

    def append(self, mailbox: str, *contents: bytes, flags: str = "") -> None:
        """Stores messages with one command (RFC 3502). Creates the mailbox if it is missing."""
        literals = b"".join(b" (%s) {%d+}\r\n%s" % (flags.encode(), len(one), one) for one in contents)
        with self.imap() as client:
            if not ok(client.list('""', mailbox)):
                ok(client.create(mailbox))
            client.send(b"t APPEND %s%s\r\n" % (mailbox.encode(), literals))
            while (line := client.readline()).startswith(b"*"):
                pass
            assert line.startswith(b"t OK"), line

    def mails(self, mailbox: str = "INBOX", node: int = 1, criteria: str = "ALL") -> list[Mail]:
        with self.imap(node) as client:
            ok(client.select(f'"{mailbox}"', readonly=True))
            numbers = b" ".join(ok(client.search(None, criteria))).decode().split()
            parts = ok(client.fetch(",".join(numbers), "(FLAGS BODY.PEEK[])")) if numbers else []
        return [Mail(*part) for part in parts if isinstance(part, tuple)]

    def subjects(self, mailbox: str = "INBOX", node: int = 1, criteria: str = "ALL") -> list[str]:
        return [mail.subject for mail in self.mails(mailbox, node, criteria)]

    def await_mail(self, subject: str, mailbox: str = "INBOX", node: int = 1) -> Mail:
        """Returns the only message whose subject has this text."""
        found = wait_for(f"'{subject}' in {mailbox}", lambda: self.mails(mailbox, node, f'SUBJECT "{subject}"'))
        assert len(found) == 1, f"{len(found)} copies of '{subject}'"
        return found[0]

    def credentials(self) -> dict[str, str]:
        return {"Authorization": "Basic " + b64encode(f"{self.address}:{self.password}".encode()).decode()}

    def http(self, node: int, request: str, body: object = None, headers: dict[str, str] | None = None) -> Response:
        return self.installation.http(node, request, body, self.credentials() | (headers or {}))

    def jmap(self, node: int, method: str, **arguments: object) -> Json:
        """Calls a method that must succeed, in the user's own account."""
        session = self.http(node, "GET /jmap/session").json()
        account = session["primaryAccounts"]["urn:ietf:params:jmap:mail"]
        request = {"using": list(session["capabilities"]), "methodCalls": [[method, {"accountId": account, **arguments}, "0"]]}
        name, response, _ = self.http(node, "POST /jmap/api", request).json()["methodResponses"][0]
        assert name == method and not any(response.get(f"not{done}") for done in ("Created", "Updated", "Destroyed")), response
        return response


class Browser(User):
    """A user that has logged in on node 0, and sends the cookies of that session instead of its password."""

    def __init__(self, user: User, **login: object) -> None:
        super().__init__(user.installation, user.address, user.password)
        response = self.installation.http(0, "POST /v1/session", {"login": self.address, "password": self.password, **login})
        self.token: str = response.json()["csrf_token"]
        self.cookies = "; ".join(cookie.partition(";")[0] for cookie in response.headers.get_all("Set-Cookie", []))

    def credentials(self) -> dict[str, str]:
        return {"Cookie": self.cookies, "X-CSRF-Token": self.token}
