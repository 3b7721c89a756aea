"""CalDAV and CardDAV requests to a server on loopback, and objects to store with them."""

from base64 import b64encode
from http.client import HTTPConnection
from xml.etree import ElementTree

PREFIXES = 'xmlns:d="DAV:" xmlns:r="urn:ietf:params:xml:ns:carddav" xmlns:a="http://apple.com/ns/ical/"'


def event(uid: str, *lines: str, method: str = "") -> str:
    head = ["BEGIN:VCALENDAR", "VERSION:2.0", "PRODID:-//Test//EN", *([f"METHOD:{method}"] if method else [])]
    times = ["DTSTAMP:20270101T120000Z", "DTSTART:20980104T090000Z", "DURATION:PT1H"]
    return "\r\n".join([*head, "BEGIN:VEVENT", f"UID:{uid}", *times, *lines, "END:VEVENT", "END:VCALENDAR", ""])


def people(organizer: str, *attendees: str) -> list[str]:
    """Returns the lines that make an event a meeting."""
    return [f"ORGANIZER:mailto:{organizer}", *(f"ATTENDEE;PARTSTAT=NEEDS-ACTION:mailto:{one}" for one in attendees)]


def card(uid: str, name: str, *lines: str) -> str:
    return "\r\n".join(["BEGIN:VCARD", "VERSION:3.0", f"UID:{uid}", f"FN:{name}", f"N:{name};;;;", *lines, "END:VCARD", ""])


class DavUser:
    def __init__(self, port: int, address: str, password: str) -> None:
        self.port = port
        self.login = b64encode(f"{address}:{password}".encode()).decode()
        self.calendars = f"/dav/calendars/{address}/"
        self.contacts = f"/dav/contacts/{address}/"

    def send(self, method: str, path: str, body: str = "") -> str:
        """Makes a request that must succeed, and returns the body of the response."""
        kind = "application/xml" if method != "PUT" else "text/vcard" if body.startswith("BEGIN:VCARD") else "text/calendar"
        headers = {"Authorization": f"Basic {self.login}", "Content-Type": kind}
        connection = HTTPConnection("127.0.0.1", self.port, timeout=180)
        connection.request(method, path, body.encode(), headers | ({"Depth": "1"} if method == "PROPFIND" else {}))
        response = connection.getresponse()
        text = response.read().decode()
        connection.close()
        assert response.status < 300, (method, path, response.status, text)
        return text

    def members(self, path: str, properties: str = "<d:resourcetype/>") -> dict[str, ElementTree.Element]:
        """Returns the response for each member of a collection, by its path."""
        text = self.send("PROPFIND", path, f"<d:propfind {PREFIXES}><d:prop>{properties}</d:prop></d:propfind>")
        return {one.findtext("{DAV:}href", ""): one for one in ElementTree.fromstring(text).findall("{DAV:}response")[1:]}

    def shared_calendar(self) -> str:
        """Returns the path of the only calendar that another account shares with this one."""
        [path] = [path for path, one in self.members(self.calendars).items() if one.find(".//{*}shared") is not None]
        return path

    def colour(self, path: str, colour: str) -> None:
        change = f"<d:set><d:prop><a:calendar-color>{colour}</a:calendar-color></d:prop></d:set>"
        answer = self.send("PROPPATCH", path, f"<d:propertyupdate {PREFIXES}>{change}</d:propertyupdate>")
        assert " 200 " in answer, answer
