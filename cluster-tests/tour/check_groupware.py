"""Checks of calendars, contacts and the webmail."""

import re
from urllib.parse import urljoin
from xml.etree import ElementTree

from dav_requests import card, event, people
from installation import Installation, Response
from peers import FAR
from programs import same, wait_for
from users import Browser, User, message


def put(user: User, node: int, path: str, text: str) -> Response:
    kind = "text/vcard" if text.startswith("BEGIN:VCARD") else "text/calendar"
    return user.http(node, f"PUT {path}", text.encode(), {"Content-Type": kind})


def members(user: User, node: int, collection: str) -> list[str]:
    """Returns the paths in a collection."""
    text = user.http(node, f"PROPFIND {collection}", b"", {"Depth": "1"}).expect(207).text
    return [one.findtext("{DAV:}href", "") for one in ElementTree.fromstring(text).findall("{DAV:}response")[1:]]


def read(user: User, node: int, path: str) -> str:
    """Returns an object with unfolded lines."""
    return user.http(node, f"GET {path}").expect(200).text.replace("\r\n ", "")


def calendar_of(user: User) -> str:
    return f"/dav/calendars/{user.address}/calendar/"


def calendars(installation: Installation) -> None:
    user = User.add(installation, "calendars")
    assert user.http(0, "GET /.well-known/caldav").headers.get("Location", "").endswith("/dav/")
    path = calendar_of(user) + "lunch.ics"
    put(user, 0, path, event("lunch", "SUMMARY:Lunch")).expect(201)
    [stored] = user.jmap(1, "CalendarEvent/get")["list"]
    same(stored["title"], "Lunch")
    user.jmap(1, "CalendarEvent/set", update={stored["id"]: {"title": "Dinner"}})
    assert "SUMMARY:Dinner" in read(user, 2, path)
    user.http(0, f"DELETE {path}").expect(204)
    same(members(user, 1, calendar_of(user)), [])
    installation.sterna(f"calendar undelete {user.address} --since 1h", node=2)
    assert "SUMMARY:Dinner" in read(user, 1, path)


def meetings(installation: Installation) -> None:
    organizer = User.add(installation, "organizer")
    attendee = User.add(installation, "attendee")
    path = calendar_of(organizer) + "review.ics"
    meeting = event("review", "SUMMARY:Review", *people(organizer.address, attendee.address, f"guest@{FAR}"))
    put(organizer, 0, path, meeting).expect(201)
    assert b"method=request" in installation.peers.mail_host.mail_for(f"guest@{FAR}")[0].lower()
    [copy] = wait_for("the invitation", lambda: members(attendee, 1, calendar_of(attendee)))
    line = f"(ATTENDEE.*PARTSTAT=)%s(.*:mailto:{attendee.address})"
    put(attendee, 1, copy, re.sub(line % "NEEDS-ACTION", r"\1ACCEPTED\2", read(attendee, 1, copy))).expect(200, 204)
    wait_for("the answer", lambda: re.search(line % "ACCEPTED", read(organizer, 2, path)))


def contacts(installation: Installation) -> None:
    user = User.add(installation, "contacts", "--name", "Carla Conti")
    books = f"/dav/contacts/{user.address}/"
    put(user, 0, f"{books}contacts/friend.vcf", card("friend", "Frieda")).expect(201)
    assert "FN:Frieda" in read(user, 1, f"{books}contacts/friend.vcf")
    assert "Frieda" in [one["name"].get("full") for one in user.jmap(2, "ContactCard/get")["list"] if "name" in one]

    def company() -> str:
        return "".join(read(user, 1, path) for path in members(user, 1, f"{books}directory/"))

    wait_for("the company's address book", lambda: "FN:Carla Conti" in company(), pause=1)


def webmail(installation: Installation) -> None:
    """Makes the requests of the page. The tests in cluster-tests/tests/webmail run it in a browser."""
    user = User.add(installation, "webmail")
    user.append("INBOX", message("in the browser"))
    browser = Browser(user, mail_only=True)
    page = browser.http(1, "GET /mail/").expect(200).text
    scripts = re.findall(r'<script[^>]* src="([^"]+)"', page)
    assert scripts, page
    for script in scripts:
        response = browser.http(2, f"GET {urljoin('/mail/', script)}").expect(200)
        assert "javascript" in response.headers["Content-Type"] and response.text, script
    browser.token = browser.http(1, "GET /mail/session").json()["csrfToken"]
    [mail] = browser.jmap(2, "Email/get", ids=browser.jmap(1, "Email/query")["ids"])["list"]
    same(mail["subject"], "in the browser")
    browser.jmap(2, "Email/set", update={mail["id"]: {"keywords/$seen": True}})
    same(user.subjects(criteria="SEEN"), ["in the browser"])
    installation.sterna(f"account sessions {user.address} --end-all")
    browser.http(1, "GET /jmap/session").expect(401)
