"""Logs in with SCRAM-SHA-256 (RFC 7677) to POP3 and ManageSieve, with Python's own cryptography.

Arguments: ports of POP3S and ManageSieve, CA file, login, password.
"""

import base64
import hashlib
import hmac
import secrets
import socket
import ssl
import sys

pop3s, managesieve, authority, login, password = sys.argv[1:]
tls = ssl.create_default_context(cafile=authority)


def sign(key, text):
    return hmac.digest(key, text, "sha256")


class Scram:
    """The client's side of one exchange."""

    def __init__(self, password):
        self.password = password
        self.bare = f"n={login},r={secrets.token_urlsafe(18)}".encode()

    def first(self):
        return b"n,," + self.bare

    def proof(self, challenge):
        values = dict(part.split(b"=", 1) for part in challenge.split(b","))
        salt, rounds = base64.b64decode(values[b"s"]), int(values[b"i"])
        salted = hashlib.pbkdf2_hmac("sha256", self.password.encode(), salt, rounds)
        final = b"c=biws,r=" + values[b"r"]
        signed = b",".join([self.bare, challenge, final])
        key = sign(salted, b"Client Key")
        proof = bytes(a ^ b for a, b in zip(key, sign(hashlib.sha256(key).digest(), signed)))
        self.signature = b"v=" + base64.b64encode(sign(sign(salted, b"Server Key"), signed))
        return final + b",p=" + base64.b64encode(proof)


class Line:
    """A connection that sends and reads lines."""

    def __init__(self, connection):
        self.connection, self.file = connection, connection.makefile("rb")

    def send(self, text):
        self.connection.sendall(text + b"\r\n")

    def read(self):
        return self.file.readline().rstrip(b"\r\n")


def pop3(password):
    line = Line(tls.wrap_socket(socket.create_connection(("localhost", int(pop3s))), server_hostname="localhost"))
    assert line.read().startswith(b"+OK")
    scram = Scram(password)
    line.send(b"AUTH SCRAM-SHA-256 " + base64.b64encode(scram.first()))
    line.send(base64.b64encode(scram.proof(base64.b64decode(line.read().removeprefix(b"+ ")))))
    answer = line.read()
    if answer.startswith(b"-ERR"):
        return False
    assert base64.b64decode(answer.removeprefix(b"+ ")) == scram.signature, answer
    line.send(b"")
    assert line.read().startswith(b"+OK")
    return True


def sieve(password):
    plain = socket.create_connection(("localhost", int(managesieve)))
    line = Line(plain)

    def until_ok():
        lines = [line.read()]
        while not lines[-1].startswith((b"OK", b"NO", b"BYE")):
            lines.append(line.read())
        return lines

    until_ok()
    line.send(b"STARTTLS")
    assert until_ok()[-1].startswith(b"OK")
    line = Line(tls.wrap_socket(plain, server_hostname="localhost"))
    assert any(b"SCRAM-SHA-256" in text for text in until_ok() if text.startswith(b'"SASL"'))
    scram = Scram(password)
    line.send(b'AUTHENTICATE "SCRAM-SHA-256" "' + base64.b64encode(scram.first()) + b'"')
    line.send(b'"' + base64.b64encode(scram.proof(base64.b64decode(line.read().strip(b'"')))) + b'"')
    answer = line.read()
    if answer.startswith(b"NO"):
        return False
    assert base64.b64decode(answer.strip(b'"')) == scram.signature, answer
    line.send(b'""')
    assert line.read().startswith(b"OK")
    return True


for protocol in (pop3, sieve):
    assert protocol(password), protocol
    assert not protocol("wrong"), protocol
