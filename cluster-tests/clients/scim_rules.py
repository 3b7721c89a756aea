"""Requirements of RFC 7643 and RFC 7644 that scim2-tester does not check."""

from datetime import datetime, timedelta, timezone
from itertools import count
from time import monotonic
from urllib.parse import quote

from scim_service import Provider, id_of, run_named, same

WORK = {"value": "ann@elsewhere.example", "type": "work", "display": "Ann", "primary": True}
HOME = {"value": "ann@home.example", "type": "home", "primary": True}


def filters() -> None:
    provider = Provider.of_new_customer("filters.example")
    ann = provider.call(200, "GET", provider.add_user("ann", emails=[WORK, HOME], active=True))
    created = datetime.fromisoformat(ann["meta"]["created"]).astimezone(timezone(timedelta(hours=5)))
    for condition, matches in [
        (f'meta.created eq "{created.isoformat()}"', 1),
        (f'meta.lastModified gt "{(created - timedelta(hours=1)).isoformat()}"', 1),
        (f'meta.created lt "{created.isoformat()}"', 0),
        ('emails.type ne "work"', 1),
        ('userName ne "ANN"', 0),
        ('displayName ne "Ann" and active ne false and userName ne null', 1),
    ]:
        same((condition, len(provider.find("/Users", condition))), (condition, matches))
    same(provider.call(400, "GET", "/Users?filter=" + quote('active gt "a"'))["scimType"], "invalidFilter")
    provider.call(403, "GET", "/Schemas?filter=" + quote('name eq "User"'))


def user_names() -> None:
    provider = Provider.of_new_customer("names.example")
    user = provider.add_user("ren\u00e9", emails=[{"value": "rene@names.example"}])
    for spelling in ["RENE\u0301", "\uff52en\u00e9"]:
        provider.call(409, "POST", "/Users", {"userName": spelling, "emails": [{"value": "other@names.example"}]})
        same([found["id"] for found in provider.find("/Users", f'userName eq "{spelling}"')], [id_of(user)])


def changes() -> None:
    provider = Provider.of_new_customer("changes.example")
    ann = provider.add_user("ann", emails=[WORK, HOME], displayName="Ann")
    response = provider.send("GET", ann)
    same(response.headers["Content-Location"], response.json()["meta"]["location"])
    same([email["primary"] for email in response.json()["emails"]], [True, False])
    same(provider.patch(400, ann, {"op": "add", "path": "displayName"})["scimType"], "invalidValue")
    for path in ["id", "meta.created"]:
        same(provider.patch(400, ann, {"op": "replace", "path": path, "value": "x"})["scimType"], "mutability")
    other = {"value": "new@elsewhere.example", "type": "work"}
    same(provider.patch(200, ann, {"op": "replace", "path": 'emails[type eq "work"]', "value": other})["emails"][0], other)
    same(Provider(provider.domain, "wrong").send("GET", ann).headers["WWW-Authenticate"], "Bearer")


def modification_times() -> None:
    provider = Provider.of_new_customer("times.example")
    ann = provider.add_user("ann", displayName="Ann")
    bob = provider.add_user("bob")
    members = [{"value": id_of(ann)}]
    group = provider.call(201, "POST", "/Groups", {"displayName": "Team", "members": members})
    team = "/Groups/" + group["id"]
    # The times have whole seconds. Change Bob until the next one has begun.
    deadline = monotonic() + 60
    for number in count():
        changed = provider.patch(200, bob, {"op": "add", "path": "displayName", "value": str(number)})
        if changed["meta"]["lastModified"] > group["meta"]["created"]:
            break
        assert monotonic() < deadline, changed
    meta = provider.patch(200, ann, {"op": "add", "path": "displayName", "value": "Ann"})["meta"]
    same(meta["lastModified"], meta["created"])
    for added, is_changed in [(members, False), ([{"value": id_of(bob)}], True)]:
        provider.patch(204, team, {"op": "add", "path": "members", "value": added})
        same(provider.call(200, "GET", team)["meta"]["lastModified"] > group["meta"]["created"], is_changed)


run_named(globals())
