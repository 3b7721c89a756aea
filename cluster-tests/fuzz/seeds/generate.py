#!/usr/bin/env python3
"""Writes the initial inputs for fuzzing: generate.py FOLDER. Dialogues are the client lines of the packages' test
transcripts, prefixed with the octets of settings that the targets read first. Messages come from the files beside this
script. Inputs that fuzzing has found are copied from the folder `found`. All others are random data from a fixed seed."""

import random
import re
import struct
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
HOUSE = HERE.parent.parent.parent
ESCAPES = {b"r": b"\r", b"n": b"\n", b"0": b"\0", b"\\": b"\\"}
SERVERS = (
    "220 hi|250-x|250-PIPELINING|250-SIZE 100|250 DSN|250 ok|250 ok|354 go|250 taken|221 bye",
    "220 hi|502 what|250 hi|250 ok|550 5.1.1 no|250 ok|354 go|250 taken|250 reset|451 later|221 bye",
    "220 hi|250-x|250 STARTTLS|220 go|250 x|421 4.3.2 closing",
)
PROXY_HEADERS = (
    b"PROXY TCP4 192.0.2.7 198.51.100.1 51234 25\r\n",
    b"PROXY TCP6 2001:db8::7 2001:db8::1 51234 25\r\n",
    b"PROXY UNKNOWN\r\n",
    b"\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x0f" + bytes(12) + b"\x04\0\0",
    b"\r\n\r\n\0\r\nQUIT\n\x21\x21\0\x24" + bytes(36),
    b"\r\n\r\n\0\r\nQUIT\n\x20\0\0\0",
)


def client_lines(transcript):
    """Returns what the client of a transcript sends. Lines marked `C+` or `c` get no CRLF appended."""
    wire = b""
    for line in transcript.read_text().splitlines():
        found = re.match(r"([Cc])(\+?): ?(.*)$", line)
        if found:
            wire += re.sub(rb"\\([rn0\\])", lambda escape: ESCAPES[escape[1]], found[3].encode())
            wire += b"" if found[1] == "c" or found[2] else b"\r\n"
    return wire


class Seeds:
    """Numbers the seeds of each target."""

    def __init__(self, folder):
        self.folder = folder
        self.numbers = {}

    def add(self, target, settings, octets):
        number = self.numbers[target] = self.numbers.get(target, 0) + 1
        path = self.folder / target / f"{number:04}"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(bytes(settings) + octets)


def dialogues(seeds):
    for path in sorted(HOUSE.glob("gateway/smtp/tests/transcripts/*.txt")):
        for role in range(3):
            # One seed has TLS from the start, so that AUTH is available. The other has no TLS, and a policy that
            # sometimes rejects.
            seeds.add("smtp", (role, 0x0F, 3), client_lines(path))
            seeds.add("smtp", (role, 0xA6, 9), client_lines(path))
    for header in PROXY_HEADERS:
        seeds.add("smtp", (0, 0x0F, 3), header + b"EHLO client.example\r\n")
    for replies in SERVERS:
        for policy in (0, 0x1C, 0x3D, 0x26):
            seeds.add("smtp", (3, policy, 5), replies.replace("|", "\r\n").encode() + b"\r\n")
    for path in sorted(HOUSE.glob("node/imap/tests/transcripts/*.txt")):
        for mode in (0, 1):
            seeds.add("imap", (mode, 3), client_lines(path))
        for settings in (0x04, 0x03, 0x0D):
            seeds.add("session", (settings,), client_lines(path))
    for path in sorted(HOUSE.glob("node/pop3/tests/transcripts/*.txt")):
        for settings in (0x03, 0x06, 0x4B):
            seeds.add("pop3", (settings, 3), client_lines(path))


def messages(seeds):
    for path in sorted(HERE.glob("*.eml")):
        message = path.read_bytes().replace(b"\n", b"\r\n")
        seeds.add("message", (3, 128), message)
        seeds.add("message", (255, 0), (HERE / "rules.sieve").read_bytes() + b"\0" + message)
        seeds.add("imap", (6, 3), message)
    name = struct.pack("<IIII", 1, 0x3707001E, 1, 8) + b"a.exe\0\0\0"
    attributes = ((0x69002, bytes(14)), (0x6800F, b"MZ"), (0x69005, name))
    tnef = b"\x78\x9f\x3e\x22\1\0"
    tnef += b"".join(struct.pack("<BII", 2, tag, len(value)) + value + b"\0\0" for tag, value in attributes)
    seeds.add("message", (3, 128), tnef)
    seeds.add("message", (3, 128), b"Content-Type: application/ms-tnef\r\n\r\n" + tnef)
    for name in ("&U,BTFw-/&ZeVnLIqe-", "INBOX", "gr\u00fcn", '" 7-Feb-1994 22:43:04 -0800"', "1-Feb-1994"):
        seeds.add("imap", (7, 3), name.encode())


def cards(seeds):
    text = (HERE / "contacts.vcf").read_text()
    seeds.add("vcard", (), text.encode("utf-16"))
    for card in re.findall(r"BEGIN:VCARD.*?END:VCARD", text, re.DOTALL):
        seeds.add("vcard", (), card.encode())
    name = b'"name":{"components":[{"kind":"given","value":"a"}],"isOrdered":true}'
    others = b'"emails":{"e":{"address":"a@b","label":"c"}},"localizations":{"de":{"name/full":"b"}}'
    seeds.add("vcard", (), b'{"members":{"a":true},%b,%b}' % (name, others))


def calendars(seeds):
    text = (HERE / "events.ics").read_text()
    seeds.add("calendar", (), text.encode("utf-16"))
    for calendar in re.findall(r"BEGIN:VCALENDAR.*?END:VCALENDAR", text, re.DOTALL):
        seeds.add("calendar", (), calendar.encode())
    for patch in (
        b'{"participants/a":{"calendarAddress":"mailto:b@example.test","roles":{"chair":true}}}',
        b'{"alerts/a":{"trigger":{"offset":"-PT5M"}},"locations/a":{"name":"b"},"example.test:a":[1]}',
        b'{"timeZone":null,"duration":"P1D","recurrenceRule":{"frequency":"weekly","byDay":[{"day":"mo"}]}}',
        b'{"recurrenceOverrides":{"2027-01-05T09:00:00":{"title":"a"},"2027-01-06T09:00:00":{"excluded":true}}}',
    ):
        seeds.add("calendar", (), patch)


def dav_requests(seeds):
    for line in (HERE / "dav.txt").read_bytes().splitlines():
        seeds.add("dav", (), line)


def noise(seeds):
    source = random.Random(1)
    for number in range(64):
        octets = (source.choice((0, 1, 2, 65, source.randrange(256))) for _ in range(80))
        seeds.add("records", (number, 1), bytes(octets))
        octets = (source.choice((0, 0, source.randrange(256))) for _ in range(source.randrange(400)))
        seeds.add("log", (), bytes(octets))


def decisions(seeds):
    source = random.Random(1)
    for _ in range(40):
        seeds.add("nested_event", (), source.randbytes(source.randrange(300)))
        seeds.add("nested_card", (), source.randbytes(source.randrange(300)))


def findings(seeds):
    for path in sorted(HERE.glob("found/*")):
        seeds.add(path.name.split("-")[0], (), path.read_bytes())


if __name__ == "__main__":
    all_seeds = Seeds(Path(sys.argv[1]))
    dialogues(all_seeds)
    messages(all_seeds)
    cards(all_seeds)
    calendars(all_seeds)
    dav_requests(all_seeds)
    noise(all_seeds)
    decisions(all_seeds)
    findings(all_seeds)
