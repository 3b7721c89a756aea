#!/usr/bin/env python3
"""Writes messages.json: messages signed by dkimpy, and the public keys. Needs dkimpy, authres and openssl.

The messages are in the repository, so this runs only to add another one.
"""

import base64
import json
import pathlib
import subprocess

import dkim

FOLDER = pathlib.Path(__file__).parent
MESSAGE = (
    b"From: Ann <ann@author.example>\r\nTo: list@lists.example\r\nSubject: A  message\r\n"
    b"Message-ID: <1@author.example>\r\n\r\nHello,  world \r\n\r\n bye\t\r\n \r\n\r\n"
)
TIME = 1_700_000_000


def new_key(bits=2048):
    private = subprocess.run(["openssl", "genrsa", "-traditional", str(bits)], capture_output=True, check=True).stdout
    public = subprocess.run(
        ["openssl", "rsa", "-pubout", "-outform", "DER"], input=private, capture_output=True, check=True
    ).stdout
    return private, "v=DKIM1; k=rsa; p=" + base64.b64encode(public).decode()


def signed(message, selector, domain, key, **options):
    field = dkim.sign(message, selector.encode(), domain.encode(), key, **options)
    return field + message


def sealed(message, domain, key, results):
    message = b"Authentication-Results: mx." + domain.encode() + b"; " + results + b"\r\n" + message
    fields = dkim.arc_sign(message, b"arc", domain.encode(), key, b"mx." + domain.encode(), timestamp=TIME)
    return b"".join(fields) + message


def main():
    keys, messages = {}, {}
    private = {}
    for name, bits in [("author.example", 2048), ("lists.example", 2048), ("forward.example", 2048), ("weak.example", 768)]:
        private[name], record = new_key(bits)
        for selector in ["dkim", "arc"]:
            keys[f"{selector}._domainkey.{name}"] = record
    author = private["author.example"]
    for form in ["simple/simple", "simple/relaxed", "relaxed/simple", "relaxed/relaxed"]:
        pair = tuple(part.encode() for part in form.split("/"))
        messages[form] = signed(MESSAGE, "dkim", "author.example", author, canonicalize=pair)
    twice = [b"From", b"From", b"Subject", b"Subject", b"Reply-To"]
    messages["absent fields"] = signed(MESSAGE, "dkim", "author.example", author, include_headers=twice)
    messages["whole length"] = signed(MESSAGE, "dkim", "author.example", author, length=True)
    messages["part of the body"] = messages["whole length"] + b"appended\r\n"
    messages["changed body"] = messages["relaxed/relaxed"].replace(b"Hello", b"Jello")
    messages["changed subject"] = messages["relaxed/relaxed"].replace(b"A  message", b"Another message")
    messages["white space"] = messages["relaxed/relaxed"].replace(b"A  message", b"A message").replace(b",  ", b", ")
    messages["weak key"] = signed(MESSAGE, "dkim", "weak.example", private["weak.example"])
    original = messages["relaxed/relaxed"]
    once = sealed(original, "lists.example", private["lists.example"], b"dmarc=pass header.from=author.example")
    changed = once.replace(b"Subject: A  message", b"Subject: [list] A  message")
    messages["arc 1"] = once
    messages["arc changed"] = changed
    listed = original.replace(b"Subject: A  message", b"Subject: [list] A  message")
    listed = sealed(listed, "lists.example", private["lists.example"], b"dmarc=pass header.from=author.example")
    twice = sealed(listed, "forward.example", private["forward.example"], b"arc=pass; dmarc=fail")
    messages["arc 2"] = twice
    messages["arc 2 changed"] = twice.replace(b"dmarc=pass", b"dmarc=fail")
    messages["arc incomplete"] = twice.replace(b"ARC-Seal: i=1", b"X-Seal: i=1")
    texts = {name: message.decode("ascii") for name, message in messages.items()}
    (FOLDER / "messages.json").write_text(json.dumps({"keys": keys, "messages": texts}, indent=1) + "\n")


main()
