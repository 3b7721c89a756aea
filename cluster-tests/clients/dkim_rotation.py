"""Sends mail until the server has replaced its DKIM keys, and verifies each signature with dkimpy.

Arguments: ports of submission, IMAP and the name server, CA file, login, password, a domain alias.
Prints "removed SELECTOR" for each of the first keys, once its record is gone.
"""

import imaplib
import re
import smtplib
import ssl
import sys
import time

import dkim
import dns.message
import dns.query

submissions, imaps, name_server, authority, login, password, alias = sys.argv[1:]
user, domain = login.split("@")
tls = ssl.create_default_context(cafile=authority)
deadline = time.monotonic() + 50


def look_up(name: bytes, timeout: int = 5) -> bytes | None:
    """Returns the TXT record of a name."""
    question = dns.message.make_query(name.decode(), "TXT")
    answer = dns.query.tcp(question, "127.0.0.1", timeout, int(name_server)).answer
    return b"".join(answer[0][0].strings) if answer else None


def verify(message: bytes) -> set[str]:
    """Verifies all signatures of a message, and returns their selectors."""
    verifier = dkim.DKIM(message)
    fields = [value for name, value in verifier.headers if name.lower() == b"dkim-signature"]
    assert len(fields) == 2, message
    for index in range(len(fields)):
        assert verifier.verify(index, dnsfunc=look_up), message
    return {dkim.parse_tag_value(field)[b"s"].decode() for field in fields}


def send(author: str) -> bytes:
    """Sends a message to the own account, and returns it as it has arrived."""
    subject = f"at-{time.monotonic_ns()}"
    smtp.sendmail(author, [login], f"From: {author}\r\nSubject: {subject}\r\n\r\nHello.\r\n")
    while time.monotonic() < deadline:
        if imap.select("INBOX")[1] != [b"0"]:
            newest = imap.fetch("*", "BODY.PEEK[]")[1][0]
            if isinstance(newest, tuple) and re.search(subject.encode(), newest[1]):
                return newest[1]
        time.sleep(0.05)
    sys.exit("the keys were not replaced in time")


smtp = smtplib.SMTP_SSL("127.0.0.1", int(submissions), context=tls)
smtp.login(login, password)
imap = imaplib.IMAP4_SSL("127.0.0.1", int(imaps), ssl_context=tls)
imap.login(login, password)
previous = send(login)
first = verify(previous)
records = [f"{selector}._domainkey.{name}".encode() for selector in first for name in (domain, alias)]
count = 0
while any(look_up(record) for record in records):
    for author in (login, f"{user}@{alias}"):
        message = send(author)
        selectors = verify(message)
        # After a change of keys, this is mail that was on its way.
        verify(previous)
        previous = message
        count += 1
    time.sleep(0.3)
assert count > 0
assert not selectors & first, selectors
print(f"{count} messages verified")
for selector in first:
    print(f"removed {selector}")
