"""The servers outside the installation: a name server, the mail host of far.test, a receiver of webhooks, and OpenLDAP."""

import http.server
import shutil
import socket
import socketserver
import ssl
import struct
import threading
from contextlib import ExitStack
from email.message import Message
from pathlib import Path

from programs import kill, launch, run, wait_for

HOST_NAME = "mail.example.test"
FAR = "far.test"
# Domains that send mail without SPF. They must exist, because the chart counts it against a sender if they do not.
OTHER_SENDERS = ("unknown.test", "partner.test", "harb0ur.test", "held.test")
LDAP_DOMAIN = "ldap.test"
LDAP_BASE = "dc=ldap,dc=test"
LDAP_PASSWORD = "known only to the directory"
LDAP_ENTRIES = f"""
dn: {LDAP_BASE}
objectClass: domain
dc: ldap

dn: uid=lea,{LDAP_BASE}
objectClass: inetOrgPerson
uid: lea
cn: Lea Lindner
sn: Lindner
mail: lea@{LDAP_DOMAIN}
mail: lindner@{LDAP_DOMAIN}
userPassword: {LDAP_PASSWORD}
"""
A, MX, TXT = 1, 15, 16


def dns_name(name: str) -> bytes:
    return b"".join(bytes([len(label)]) + label.encode() for label in name.split(".")) + b"\0"


class NameServer(socketserver.UDPServer):
    """Knows the mail host and the SPF record of far.test, and the MX records of OTHER_SENDERS. No other name exists."""

    def __init__(self, address: str) -> None:
        super().__init__((address, 0), DnsQuery)
        spf = b"v=spf1 ip4:127.0.0.0/8 ip4:10.0.0.0/8 -all"
        self.records = {
            dns_name(FAR): {MX: b"\0\1" + dns_name(f"mx.{FAR}"), TXT: bytes([len(spf)]) + spf},
            dns_name(f"mx.{FAR}"): {A: socket.inet_aton(address)},
        }
        self.records |= {dns_name(domain): {MX: b"\0\1" + dns_name(f"mx.{FAR}")} for domain in OTHER_SENDERS}


class DnsQuery(socketserver.DatagramRequestHandler):
    server: NameServer

    def handle(self) -> None:
        """Answers a query (RFC 1035 §4.1)."""
        query = self.rfile.read()
        end = query.index(0, 12) + 1
        kind = int.from_bytes(query[end : end + 2], "big")
        records = self.server.records.get(query[12:end].lower(), {})
        flags = 0x8580 if records else 0x8583
        self.wfile.write(query[:2] + struct.pack(">5H", flags, 1, kind in records, 0, 0) + query[12 : end + 4])
        if data := records.get(kind):
            self.wfile.write(struct.pack(">3HIH", 0xC00C, kind, 1, 60, len(data)) + data)


class MailHost(socketserver.ThreadingTCPServer):
    """Keeps the mail for each recipient. A recipient in `refusals` gets that reply instead."""

    daemon_threads = True

    def __init__(self, address: str) -> None:
        super().__init__((address, 0), SmtpSession)
        self.refusals: dict[str, str] = {}
        self.received: dict[str, list[bytes]] = {}

    def mail_for(self, recipient: str) -> list[bytes]:
        return wait_for(f"mail for {recipient}", lambda: self.received.get(recipient))


class SmtpSession(socketserver.StreamRequestHandler):
    server: MailHost

    def handle(self) -> None:
        recipients: list[str] = []
        self.wfile.write(f"220 mx.{FAR}\r\n".encode())
        for line in self.rfile:
            reply = "250 OK"
            match line[:4].upper():
                case b"MAIL":
                    recipients = []
                case b"RCPT":
                    recipient = line.decode().partition("<")[2].partition(">")[0]
                    reply = self.server.refusals.get(recipient, reply)
                    if reply.startswith("250"):
                        recipients.append(recipient)
                case b"DATA":
                    self.wfile.write(b"354 Go on\r\n")
                    message = self.read_message()
                    for recipient in recipients:
                        self.server.received.setdefault(recipient, []).append(message)
                case b"QUIT":
                    reply = "221 Bye"
            self.wfile.write(f"{reply}\r\n".encode())

    def read_message(self) -> bytes:
        lines: list[bytes] = []
        for line in self.rfile:
            if line == b".\r\n":
                return b"".join(lines)
            lines.append(line.removeprefix(b"."))
        raise ConnectionError("the message has no end")


class Receiver(socketserver.ThreadingTCPServer):
    """Keeps the header and the body of each POST request."""

    daemon_threads = True
    request_queue_size = 64

    def __init__(self, address: str, files: Path) -> None:
        super().__init__((address, 0), Post)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(files / "tls.crt", files / "tls.key")
        self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        self.requests: list[tuple[Message, bytes]] = []


class Post(http.server.BaseHTTPRequestHandler):
    server: Receiver

    def do_POST(self) -> None:
        self.server.requests.append((self.headers, self.rfile.read(int(self.headers["Content-Length"]))))
        self.send_response_only(204)
        self.end_headers()


def make_certificates(files: Path, address: str) -> None:
    """Writes a CA, and one certificate for both the installation and its peers."""
    request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 30"
    run(*request.split(), "-subj", "/CN=Tour CA", "-keyout", files / "ca.key", "-out", files / "ca.crt",
        "-addext", "keyUsage=keyCertSign")
    run(*request.split(), "-subj", f"/CN={HOST_NAME}", "-keyout", files / "tls.key", "-out", files / "tls.crt",
        "-CA", files / "ca.crt", "-CAkey", files / "ca.key", "-addext", "basicConstraints=CA:FALSE",
        "-addext", f"subjectAltName=DNS:{HOST_NAME},IP:{address}")


class Peers:
    """All peers, at one address. `files` is a folder for their certificates and data."""

    LDAPS_PORT = 11636

    def __init__(self, address: str, files: Path, cleanup: ExitStack) -> None:
        self.address = address
        self.files = files
        make_certificates(files, address)
        self.name_server = NameServer(address)
        self.mail_host = MailHost(address)
        self.receiver = Receiver(address, files)
        for server in (self.name_server, self.mail_host, self.receiver):
            threading.Thread(target=server.serve_forever, daemon=True).start()
        self.has_ldap = bool(shutil.which("slapd"))
        if self.has_ldap:
            self.start_ldap(cleanup)

    def start_ldap(self, cleanup: ExitStack) -> None:
        data = self.files / "ldap"
        data.mkdir()
        configuration = data / "slapd.conf"
        schemas = "".join(f"include /etc/ldap/schema/{name}.schema\n" for name in ("core", "cosine", "inetorgperson"))
        configuration.write_text(
            f"{schemas}modulepath /usr/lib/ldap\nmoduleload back_mdb\n"
            f"TLSCertificateFile {self.files}/tls.crt\nTLSCertificateKeyFile {self.files}/tls.key\n"
            f"database mdb\nsuffix {LDAP_BASE}\ndirectory {data}\n"
        )
        run("slapadd", "-q", "-f", configuration, text=LDAP_ENTRIES.lstrip())
        url = f"ldaps://{self.address}:{self.LDAPS_PORT}"
        cleanup.callback(kill, launch(data / "log", "slapd", "-h", url, "-d", "0", "-f", configuration))
        wait_for("slapd", lambda: socket.create_connection((self.address, self.LDAPS_PORT)), (OSError,)).close()

    def settings(self, authority: str) -> dict[str, dict[str, object]]:
        """Returns the settings that lead a node to the peers. `authority` is the path at which it finds `ca.crt`."""
        ldap = {
            "domains": [LDAP_DOMAIN],
            "servers": [f"ldaps://{self.address}:{self.LDAPS_PORT}"],
            "authority": authority,
            "search_base": LDAP_BASE,
            "search_filter": "(mail={address})",
            "sync": {"interval_seconds": 0},
        }
        return {
            "dns": {"servers": [f"{self.address}:{self.name_server.server_address[1]}"]},
            "doctor": {"daily": False},
            "login": {"ldap": [ldap] if self.has_ldap else []},
            "outbound": {"port": self.mail_host.server_address[1], "loopback": self.address.startswith("127.")},
            # By default, mail from private addresses is not checked.
            "policy": {"unchecked_networks": []},
            "webhooks": {"private_networks": [self.address], "authority": authority},
        }
