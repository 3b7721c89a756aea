"""Fills an account with a tree of mail by IMAP, or prints everything in it.

mail_tree.py fill PORT CA LOGIN PASSWORD SEPARATOR COUNT
    adds COUNT messages to folders with nested and non-ASCII names, with flags, keywords, dates and subscriptions
mail_tree.py add PORT CA LOGIN PASSWORD SEPARATOR TEXT
    adds one message to INBOX
mail_tree.py dump PORT CA LOGIN PASSWORD
    prints JSON with the subscriptions and each folder's messages in UID order (hash of the text, flags, date)
"""

import hashlib
import imaplib
import json
import random
import re
import socket
import ssl
import sys

imaplib._MAXLINE = 10_000_000
command, port, ca, login, password = sys.argv[1:6]
client = imaplib.IMAP4_SSL("localhost", int(port), ssl_context=ssl.create_default_context(cafile=ca))
# Without TCP_NODELAY each message would wait for a delayed ACK.
client.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
client.login(login, password)


def ok(answer):
    status, data = answer
    assert status == "OK", answer
    return data


def message(random, number):
    lines = [f"Received: by mx.example.test; Tue, 2 Mar 2021 10:00:{number % 60:02} +0000"]
    lines += [f"Subject: message {number}", "From: Ann <ann@example.org>", f"Message-ID: <{number}@example.org>", ""]
    for _ in range(random.choice([0, 1, 3, 40, 400])):
        lines.append("".join(random.choice("abc \t>.xyz\u00fc") for _ in range(random.randrange(70))))
    lines += ["From the beginning", ".", ""]
    return "\r\n".join(lines).encode()


def fill(separator, count):
    names = ["INBOX", "Gesendet", "Arbeit", "Arbeit.Entw&APw-rfe", "Arbeit.2023.Q1", "&ZeVnLIqe-", "R&-D", "Empty"]
    names = [name.replace(".", separator) for name in names]
    for name in names[2:]:
        ok(client.create(f'"{name}"'))
    for name in (names[0], names[3], names[5]):
        ok(client.subscribe(f'"{name}"'))
    source = random.Random(5321)
    flags = ["\\Seen", "\\Answered", "\\Flagged", "\\Deleted", "\\Draft", "$Forwarded", "Wichtig", "$label1"]
    previous = None
    for number in range(count):
        # Some messages are duplicates.
        text = previous if previous and number % 50 == 49 else message(source, number)
        previous = text
        chosen = " ".join(flag for flag in flags if source.random() < 0.3)
        date = f'"{source.randrange(1, 29):02}-Mar-20{source.randrange(10, 24)} 08:{number % 60:02}:07 +0100"'
        ok(client.append(f'"{names[number % 7]}"', f"({chosen})", date, text))


def dump():
    folders = {}
    for line in ok(client.list()):
        attributes, name = re.fullmatch(rb'\(([^)]*)\) "." "?(.*?)"?', line).groups()
        if b"\\Noselect" in attributes or b"\\NonExistent" in attributes:
            continue
        found = []
        if int(ok(client.select(b'"%s"' % name, readonly=True))[0]):
            for item in ok(client.uid("FETCH", "1:*", "(FLAGS INTERNALDATE BODY.PEEK[])")):
                if isinstance(item, tuple):
                    head, text = item
                    date = imaplib.Internaldate2tuple(head)
                    found.append([head, text, date])
                elif found and b"FLAGS" in item:
                    found[-1][0] += item
        folders[name.decode()] = [
            [
                hashlib.sha256(text).hexdigest(),
                sorted(flag.decode() for flag in imaplib.ParseFlags(head) if flag != b"\\Recent"),
                list(date[:6]),
            ]
            for head, text, date in found
        ]
    subscribed = [re.fullmatch(rb'\([^)]*\) "." "?(.*?)"?', line)[1].decode() for line in ok(client.lsub()) if line]
    print(json.dumps({"folders": folders, "subscribed": sorted(subscribed)}))


if command == "fill":
    fill(sys.argv[6], int(sys.argv[7]))
elif command == "add":
    ok(client.append("INBOX", None, None, sys.argv[7].encode() + b"\r\n\r\nnew\r\n"))
else:
    dump()
client.logout()
