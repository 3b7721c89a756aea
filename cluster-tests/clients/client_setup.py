"""Looks for the settings of an address as Thunderbird, Outlook and Apple's devices do, and logs in with them:
client_setup.py HTTPS-PORT HTTP-PORT CA-FILE ADDRESS PASSWORD. The server announces localhost."""

import http.client
import imaplib
import json
import plistlib
import smtplib
import ssl
import subprocess
import sys
import uuid
from urllib.parse import quote
from xml.etree import ElementTree
from xml.sax.saxutils import escape

HTTPS_PORT, HTTP_PORT, AUTHORITY, ADDRESS, PASSWORD = sys.argv[1:]
DOMAIN = ADDRESS.partition("@")[2]
CONTEXT = ssl.create_default_context(cafile=AUTHORITY)
ODD_ADDRESS = f"o'neil<&>\"x\"@{DOMAIN}"


def ask(method, path, host, body=None, status=200):
    """Returns the headers and the body of the answer."""
    connection = http.client.HTTPSConnection("localhost", int(HTTPS_PORT), timeout=60, context=CONTEXT)
    connection.request(method, path, body, {"Host": host})
    response = connection.getresponse()
    text = response.read()
    assert response.status == status, (path, response.status, text)
    return response.headers, text


def thunderbird():
    """Returns login, host and port of IMAP and SMTP."""
    autoconfig = f"autoconfig.{DOMAIN}"
    _, first = ask("GET", f"/mail/config-v1.1.xml?emailaddress={quote(ADDRESS)}", autoconfig)
    for path, host in (
        (f"/mail/config-v1.1.xml?emailaddress=nobody@{DOMAIN}", autoconfig),
        ("/.well-known/autoconfig/mail/config-v1.1.xml", DOMAIN),
        ("/.well-known/mail-v1.xml", autoconfig),
    ):
        assert ask("GET", path, host)[1] == first, path
    root = ElementTree.fromstring(first)
    assert (root.tag, root.get("version")) == ("clientConfig", "1.1")
    provider = root.find("emailProvider")
    assert provider.get("id") == provider.findtext("domain") == DOMAIN
    found = []
    for server in (provider.find("incomingServer[@type='imap']"), provider.find("outgoingServer[@type='smtp']")):
        assert server.findtext("socketType") == "SSL"
        assert server.findtext("authentication") == "password-cleartext"
        login = server.findtext("username").replace("%EMAILADDRESS%", ADDRESS)
        found.append((login, server.findtext("hostname"), int(server.findtext("port"))))
    assert provider.findtext("outgoingServer/useGlobalPreferredServer") == "false"
    for service in (root.find("calendar[@type='caldav']"), root.find("addressBook[@type='carddav']")):
        assert service.findtext("serverURL") == f"https://calendar.{DOMAIN}/", service
    return found


def outlook(address):
    """Returns login, host and port of IMAP and SMTP, as Autodiscover states them."""
    _, where = ask("GET", f"/autodiscover/autodiscover.json?Email={quote(address)}&Protocol=Autodiscoverv1", DOMAIN)
    url = f"https://{DOMAIN}/autodiscover/autodiscover.xml"
    assert json.loads(where) == {"Protocol": "AutodiscoverV1", "Url": url}, where
    _, error = ask("GET", "/autodiscover/autodiscover.json?Protocol=ActiveSync", DOMAIN, status=400)
    assert json.loads(error)["ErrorCode"] == "InvalidProtocol", error
    schemas = "http://schemas.microsoft.com/exchange/autodiscover"
    request = f"""<?xml version="1.0" encoding="utf-8"?>
<Autodiscover xmlns="{schemas}/outlook/requestschema/2006"><Request><EMailAddress>{escape(address)}</EMailAddress>
<AcceptableResponseSchema>{schemas}/outlook/responseschema/2006a</AcceptableResponseSchema></Request></Autodiscover>"""
    _, answer = ask("POST", "/AutoDiscover/AutoDiscover.xml", f"autodiscover.{DOMAIN}", request.encode())
    root = ElementTree.fromstring(answer)
    assert root.tag == f"{{{schemas}/responseschema/2006}}Autodiscover", root.tag
    names = {"o": f"{schemas}/outlook/responseschema/2006a"}
    account = root.find("o:Response/o:Account", names)
    assert account.findtext("o:AccountType", None, names) == "email"
    assert account.findtext("o:Action", None, names) == "settings"
    found = []
    for protocol, kind in zip(account.findall("o:Protocol", names), ("IMAP", "SMTP"), strict=True):
        text = {element.tag.partition("}")[2]: element.text for element in protocol}
        assert (text["Type"], text["SSL"], text["SPA"], text["AuthRequired"]) == (kind, "on", "off", "on"), text
        found.append((text["LoginName"], text["Server"], int(text["Port"])))
    return found


def apple(address):
    """Returns login, host and port of IMAP and SMTP from a configuration profile, and the profile's identifiers."""
    headers, profile = ask("GET", f"/email.mobileconfig?email={quote(address)}", DOMAIN)
    assert headers["Content-Type"] == "application/x-apple-aspen-config"
    _, signed = ask("GET", f"/email.mobileconfig?email={quote(address)}&signed=yes", DOMAIN)
    verify = ["openssl", "cms", "-verify", "-binary", "-inform", "DER", "-purpose", "any", "-CAfile", AUTHORITY]
    assert subprocess.run(verify, input=signed, stdout=subprocess.PIPE, check=True).stdout == profile
    profile = plistlib.loads(profile)
    assert profile["PayloadType"] == "Configuration"
    account, *calendars = profile["PayloadContent"]
    for service, payload in zip(("CalDAV", "CardDAV"), calendars, strict=True):
        assert payload["PayloadType"] == f"com.apple.{service.lower()}.account"
        assert (payload[f"{service}HostName"], payload[f"{service}Username"]) == (f"calendar.{DOMAIN}", address)
    assert account["PayloadType"] == "com.apple.mail.managed"
    assert account["EmailAccountType"] == "EmailTypeIMAP"
    assert account["EmailAddress"] == address
    assert account["OutgoingPasswordSameAsIncomingPassword"] is True
    found = []
    for server in ("IncomingMailServer", "OutgoingMailServer"):
        assert account[f"{server}UseSSL"] is True
        assert account[f"{server}Authentication"] == "EmailAuthPassword"
        found.append(tuple(account[server + key] for key in ("Username", "HostName", "PortNumber")))
    return found, {uuid.UUID(payload["PayloadUUID"]) for payload in (profile, account, *calendars)}


def redirect():
    connection = http.client.HTTPConnection("localhost", int(HTTP_PORT), timeout=60)
    path = "/autodiscover/autodiscover.xml?a=b"
    connection.request("GET", path, headers={"Host": f"autodiscover.{DOMAIN}:{HTTP_PORT}"})
    response = connection.getresponse()
    assert (response.status, response.headers["Location"]) == (302, f"https://autodiscover.{DOMAIN}{path}")


servers = thunderbird()
assert servers == outlook(ADDRESS) == apple(ADDRESS)[0], servers
identifiers = apple(ADDRESS)[1]
assert len(identifiers) == 4 and identifiers == apple(ADDRESS)[1] and identifiers.isdisjoint(apple(ODD_ADDRESS)[1])
odd = [(ODD_ADDRESS, *server[1:]) for server in servers]
assert outlook(ODD_ADDRESS) == apple(ODD_ADDRESS)[0] == odd, odd
redirect()

(login, host, port), (smtp_login, smtp_host, smtp_port) = servers
with imaplib.IMAP4_SSL(host, port, ssl_context=CONTEXT) as imap:
    imap.login(login, PASSWORD)
with smtplib.SMTP_SSL(smtp_host, smtp_port, context=CONTEXT) as smtp:
    smtp.login(smtp_login, PASSWORD)
