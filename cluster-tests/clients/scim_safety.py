"""Leavers, repeated and concurrent requests, rights, limits, and the guard against mass suspensions."""

import imaplib
import json
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import quote

from scim_service import (
    PASSWORD,
    SETUP,
    Provider,
    account,
    api,
    id_of,
    log_in,
    new_token,
    receivers,
    run_named,
    same,
)

FIRST_ID = "0a21f0f2-8d2a-4f8e-bf98-7363c4aed4ef"
SECOND_ID = "58342554-38d6-4ec8-948c-50044d0a33fd"


def leavers() -> None:
    provider = Provider.of_new_customer("leavers.example")
    address = "ann@leavers.example"
    ann = provider.add_user(address, externalId=FIRST_ID)
    api("PATCH", f"/accounts/{address}", {"password": PASSWORD})
    api("PUT", f"/accounts/{address}/role", {"domains": ["leavers.example"], "mail_access": True})
    own = Provider("leavers.example", new_token(address))
    app_password = api("POST", f"/accounts/{address}/app-passwords", {"name": "phone"})["password"]
    imap = log_in(address, app_password)
    imap.append("INBOX", None, None, b"Subject: private\r\n\r\nText\r\n")
    for _ in range(2):
        provider.set_active(200, ann, False)
    try:
        answer = imap.noop()[0]
    except (imaplib.IMAP4.abort, OSError):
        answer = "BYE"
    same(answer, "BYE")
    assert not log_in(address, PASSWORD)

    # Neither a request without `active` nor another person brings the account back.
    provider.call(200, "PUT", ann, {"userName": address, "externalId": FIRST_ID})
    other = {"userName": address, "externalId": SECOND_ID, "active": True}
    assert "externalId" in provider.call(409, "PUT", ann, other)["detail"]
    provider.call(409, "POST", "/Users", {**other, "userName": "new", "emails": [{"value": address}]})
    same(account(address)["enabled"], False)
    provider.set_active(200, ann, True)
    assert log_in(address, PASSWORD) and not log_in(address, app_password)
    own.call(401, "GET", "/Users")

    provider.call(204, "DELETE", ann)
    provider.call(404, "DELETE", ann)
    provider.set_active(404, ann, True)
    provider.call(409, "POST", "/Users", other)
    same([account(address)[field] for field in ["enabled", "messages"]], [False, 1])
    api("DELETE", f"/accounts/{address}")
    provider.add_user(address, externalId=SECOND_ID)
    same([account(address)[field] for field in ["enabled", "messages"]], [True, 0])

    # Entra ID sends the mail nickname as externalId by default, and the next Bob has the same.
    provider.call(204, "DELETE", provider.add_user("bob@leavers.example", externalId="bob"))
    provider.call(409, "POST", "/Users", {"userName": "bob@leavers.example", "externalId": "bob"})

    # The provider does not undo an administrator's suspension, nor bring back a leaver's deleted account.
    cid = provider.add_user("cid@leavers.example")
    api("PATCH", "/accounts/cid@leavers.example", {"enabled": False})
    provider.set_active(200, cid, True)
    same(account("cid@leavers.example")["enabled"], False)
    provider.set_active(200, cid, False)
    api("DELETE", "/accounts/cid@leavers.example")
    provider.set_active(200, cid, False)
    api("GET", "/accounts/cid@leavers.example", status=404)
    api("DELETE", "/deleted-accounts/cid@leavers.example")
    provider.call(404, "GET", cid)


def newcomers() -> None:
    provider = Provider.of_new_customer("new.example")
    # No id, Entra ID's mail nickname, and an id of Okta. Each provider finds the leaver by name, and activates it.
    for name, known in [("ann", {}), ("bob", {"externalId": "bob"}), ("cid", {"externalId": "00u1234567le5T6Aj0h7"})]:
        address = f"{name}@new.example"
        user = provider.add_user(name, **known)
        provider.set_active(200, user, False)
        assert "enable the account" in provider.set_active(409, user, True)["detail"]
        provider.call(409, "PUT", user, {"userName": name, "active": True, **known})
        provider.call(409, "PUT", user, {"userName": name, "active": True, "externalId": SECOND_ID})
        same([account(address)["enabled"], provider.call(200, "GET", user)["active"]], [False, False])
    assert "cid@new.example is the account of a user that has left" in json.dumps(api("GET", "/sync/sources"))

    # An administrator decides that Ann has returned, and that Bob is new.
    for name, method, body, is_same in [("ann", "PATCH", {"enabled": True}, True), ("bob", "DELETE", None, False)]:
        address = f"{name}@new.example"
        before = account(address)["id"]
        api(method, f"/accounts/{address}", body)
        provider.set_active(200, "/Users/" + provider.find("/Users", f'userName eq "{name}"')[0]["id"], True)
        same([account(address)["enabled"], account(address)["id"] == before], [True, is_same])

    # A leaver's account that has become a shared mailbox is enabled, but that confirms nothing.
    eve = provider.add_user("eve", externalId=FIRST_ID)
    provider.set_active(200, eve, False)
    api("PATCH", "/accounts/eve@new.example", {"shared": True, "enabled": True})
    provider.call(409, "PUT", eve, {"userName": "eve", "active": True, "externalId": SECOND_ID})

    # The newcomer arrives before the leaver's suspension.
    dan = provider.add_user("dan", externalId=FIRST_ID)
    provider.call(200, "PUT", dan, {"userName": "dan"})
    assert "release" in provider.call(409, "PUT", dan, {"userName": "dan", "externalId": SECOND_ID})["detail"]
    api("DELETE", "/accounts/dan@new.example/source")
    provider.call(200, "PUT", dan, {"userName": "dan", "externalId": SECOND_ID})
    provider.set_active(200, dan, False)
    provider.call(409, "PUT", dan, {"userName": "dan", "active": True})
    provider.set_active(200, dan, True)
    same(account("dan@new.example")["enabled"], True)


def reused_addresses() -> None:
    provider = Provider.of_new_customer("reuse.example")
    ann = provider.add_user("ann")
    provider.call(200, "PUT", ann, {"userName": "anna"})
    assert "former address" in provider.call(409, "POST", "/Users", {"userName": "ann"})["detail"]
    same(receivers("ann@reuse.example"), ["anna@reuse.example"])
    api("DELETE", "/aliases/ann@reuse.example")
    provider.add_user("ann")

    # The provider keeps its leavers, and an administrator frees their addresses.
    for name, method, rest, body in [("bob", "DELETE", "", None), ("cid", "POST", "/rename", {"address": "old@reuse.example"})]:
        address = f"{name}@reuse.example"
        leaver = provider.add_user(address)
        before = account(address)["id"]
        provider.set_active(200, leaver, False)
        provider.call(409, "POST", "/Users", {"userName": address})
        api(method, f"/accounts/{address}{rest}", body)
        provider.add_user(address)
        same([account(address)["enabled"], account(address)["id"] == before], [True, False])
        provider.set_active(404, leaver, True)
    same(account("old@reuse.example")["enabled"], False)


def trusted_names() -> None:
    provider = Provider.of_new_customer("trusted.example")
    ann = provider.add_user("ann")
    before = account("ann@trusted.example")["id"]
    provider.set_active(200, ann, False)
    provider.set_active(200, ann, True)
    provider.call(204, "DELETE", ann)
    provider.add_user("ann", externalId=FIRST_ID)
    same([account("ann@trusted.example")[field] for field in ["id", "enabled"]], [before, True])


def leavers_with_changed_aliases() -> None:
    provider = Provider.of_new_customer("offboard.example", "sold.example")
    emails = [{"value": address} for address in ["ann@offboard.example", "sales@offboard.example", "ceo@sold.example"]]
    ann = provider.add_user("ann", emails=emails)
    group = {"displayName": "all@offboard.example", "members": [{"value": id_of(ann)}]}
    provider.call(201, "POST", "/Groups", group)
    api("PUT", "/aliases/sales@offboard.example", ["it@offboard.example"])
    api("DELETE", "/domains/sold.example")
    api("DELETE", "/deleted-domains/sold.example")
    Provider.of_new_customer("sold.example")
    provider.set_active(200, ann, False)
    same(account("ann@offboard.example")["enabled"], False)
    same([receivers("sales@offboard.example"), receivers("ceo@sold.example")], [["it@offboard.example"], []])
    Provider(provider.domain, new_token("it@offboard.example")).call(204, "DELETE", ann)
    same(receivers("all@offboard.example"), [])


def restored_leavers() -> None:
    provider = Provider.of_new_customer("restore.example")
    ann = provider.add_user("ann")
    bob = provider.add_user("bob", externalId=FIRST_ID)
    for name in ["ann", "bob"]:
        api("DELETE", f"/accounts/{name}@restore.example")
    provider.call(204, "DELETE", ann)
    provider.set_active(200, bob, False)
    for name in ["ann", "bob"]:
        api("POST", f"/deleted-accounts/{name}@restore.example/restore")
        same(account(f"{name}@restore.example")["enabled"], False)
    provider.call(409, "POST", "/Users", {"userName": "ann"})
    provider.set_active(200, bob, True)
    same([account(f"{name}@restore.example")["enabled"] for name in ["ann", "bob"]], [False, True])


def concurrent_requests() -> None:
    provider = Provider.of_new_customer("busy.example")

    def create(_: int) -> int:
        body = json.dumps({"userName": "ann", "externalId": FIRST_ID}).encode()
        return Provider(provider.domain, provider.token).send("POST", "/Users", body).status_code

    with ThreadPoolExecutor(4) as pool:
        same(sorted(pool.map(create, range(4))), [201, 409, 409, 409])
        ann = "/Users/" + provider.find("/Users", 'userName eq "ann"')[0]["id"]

        def add_alias(number: int) -> None:
            operation = {"op": "add", "path": "emails", "value": [{"value": f"ann{number}@busy.example"}]}
            Provider(provider.domain, provider.token).patch(200, ann, operation)

        provider.patch(200, ann, {"op": "add", "path": "emails", "value": [{"value": "ann@busy.example"}]})
        list(pool.map(add_alias, range(4)))
    same(len(provider.call(200, "GET", ann)["emails"]), 5)
    same([receivers(f"ann{number}@busy.example") for number in range(4)], [["ann@busy.example"]] * 4)

    # A late request names a user that has been deleted.
    bob = provider.add_user("bob")
    provider.call(204, "DELETE", bob)
    members = [{"value": id_of(ann)}, {"value": id_of(bob)}]
    group = provider.call(201, "POST", "/Groups", {"displayName": "team@busy.example", "members": members})
    same([member["value"] for member in group["members"]], [id_of(ann)])
    assert id_of(bob) in json.dumps(api("GET", "/sync/sources")), "the page Directory names the user"
    taken = provider.call(409, "POST", "/Users", {"userName": "cid", "emails": [{"value": "ann@busy.example"}]})
    assert "ann@busy.example" in taken["detail"], taken


def rights() -> None:
    one = Provider.of_new_customer("one.example", "one-2.example")
    two = Provider.of_new_customer("two.example")
    Provider.of_new_customer("calm.example").add_user("ann")
    ann = one.add_user("ann")
    same(two.call(200, "GET", "/Users")["totalResults"], 0)
    same(two.find("/Users", 'userName eq "ann"'), [])
    for method in ["GET", "DELETE"]:
        two.call(404, method, ann)
    refusals = [Provider(name, two.token).call(403, "GET", "/Users") for name in ["one.example", "none.example"]]
    same(refusals[0]["detail"].replace("one.example", "none.example"), refusals[1]["detail"])
    for address in ["ann@one.example", "new@one.example", "new@none.example"]:
        assert "no address" in two.call(400, "POST", "/Users", {"userName": address})["detail"]
    group = two.call(201, "POST", "/Groups", {"displayName": "all@two.example", "members": [{"value": id_of(ann)}]})
    same(group["members"], [])
    for token in ["", "wrong", SETUP["token"]]:
        Provider("one.example", token).call(401, "GET", "/Users")
    reader = Provider("one.example", new_token("it@one.example", read_only=True))
    reader.call(200, "GET", ann)
    reader.set_active(403, ann, False)

    limited = Provider("one.example", new_token("it@one.example"))
    bob = limited.add_user("bob")
    limited.patch(200, bob, {"op": "add", "path": "displayName", "value": "Bob"})
    alias = [{"value": "bob@one.example", "primary": True}, {"value": "billing@one.example"}]
    for refusal in [
        limited.patch(403, bob, {"op": "add", "path": "emails", "value": alias}),
        limited.patch(403, bob, {"op": "replace", "path": "userName", "value": "robert"}),
        limited.call(403, "POST", "/Users", {"userName": "ann+bank"}),
        limited.call(403, "POST", "/Groups", {"displayName": "all@one.example"}),
    ]:
        assert "mail_access" in refusal["detail"], refusal
    limited.set_active(200, bob, False)

    api("PUT", "/accounts/ann@one.example/role", {"server": True, "mail_access": True})
    one.set_active(403, ann, False)
    one.call(403, "DELETE", ann)
    api("POST", "/accounts", {"address": "root@one.example"})
    api("PUT", "/accounts/root@one.example/role", {"server": True, "mail_access": True})
    one.call(403, "POST", "/Users", {"userName": "root"})
    itself = one.add_user("it")
    one.set_active(403, itself, False)
    one.patch(403, itself, {"op": "replace", "path": "userName", "value": "other"})
    same([account(f"{name}@one.example")["enabled"] for name in ["ann", "it"]], [True, True])

    # An account that has moved to another customer is out of reach, and so is that customer's alias.
    eve = one.add_user("eve")
    api("POST", "/accounts/eve@one.example/rename", {"address": "eve@two.example"})
    assert "two.example" not in one.set_active(403, eve, False)["detail"]
    one.call(403, "DELETE", eve)
    one.add_user("fay", emails=[{"value": "fay@one.example"}, {"value": "billing@two.example"}])
    same([account("eve@two.example")["enabled"], receivers("billing@two.example")], [True, []])

    # A token for one of two domains must not read the users of the other.
    narrow = Provider("one.example", new_token("it@one.example", domains=["one.example"]))
    narrow.call(200, "GET", "/Users")
    one.add_user("cid@one-2.example")
    narrow.call(403, "GET", "/Users")
    entries = api("GET", "/audit?object=bob@one.example")["items"]
    same([entry["actor"] for entry in entries], ["it@one.example"] * 3)


def limits() -> None:
    provider = Provider.of_new_customer("limits.example")
    ann = provider.add_user("ann")
    members = [{"value": f"{number:032x}", "display": "A colleague"} for number in range(10_000)]
    group = provider.call(201, "POST", "/Groups", {"displayName": "All", "members": [*members, {"value": id_of(ann)}]})
    same(len(group["members"]), 1)
    same(len(provider.find("/Users", 'userName sw "a" and not (displayName pr)')), 1)
    same(provider.call(400, "GET", "/Users?filter=" + quote("(" * 100))["scimType"], "invalidFilter")
    provider.call(400, "POST", "/Users", {"userName": "bob", "displayName": "Bob\r\nBcc: x"})
    provider.call(501, "POST", "/Bulk", {})
    provider.call(413, "POST", "/Groups", {"displayName": "Many", "members": [{}] * 170_000})
    same(provider.send("POST", "/Users", b" " * ((8 << 20) + 1)).status_code, 413)


def many_resources() -> None:
    provider = Provider.of_new_customer("many.example")
    ids = [provider.call(201, "POST", "/Groups", {"displayName": f"Team {number}"})["id"] for number in range(1000)]
    same(len(provider.find("/Groups", 'displayName ew " 999"')), 1)
    ids.append(provider.call(201, "POST", "/Groups", {"displayName": "Last"})["id"])
    same(provider.call(400, "GET", "/Groups?filter=" + quote('displayName ew " 999"'))["scimType"], "tooMany")
    same([group["id"] for group in provider.find("/Groups", 'displayName eq "team 999"')], [ids[999]])
    pages = [provider.call(200, "GET", f"/Groups?count=500&startIndex={start}") for start in range(1, 1002, 200)]
    same([group["id"] for page in pages for group in page["Resources"]], sorted(ids))

    # A new domain with the same name begins with nothing.
    api("DELETE", "/accounts/it@many.example")
    api("DELETE", "/domains/many.example")
    api("DELETE", "/deleted-domains/many.example")
    assert "many.example" not in json.dumps(api("GET", "/sync/sources"))
    same(Provider.of_new_customer("many.example").call(200, "GET", "/Groups")["totalResults"], 0)


def mass_suspension() -> None:
    provider = Provider.of_new_customer("mass.example")
    other = Provider.of_new_customer("calm.example")
    users = [provider.add_user(f"user{number}") for number in range(9)]
    for user in users[:5] * 2:
        provider.set_active(200, user, False)
    assert "Directory" in provider.set_active(429, users[5], False)["detail"]
    for _ in range(2):
        provider.call(429, "DELETE", users[6])
    same([account(f"user{number}@mass.example")["enabled"] for number in range(4, 7)], [False, True, True])
    provider.add_user("joiner")
    other.call(204, "DELETE", other.add_user("ann"))

    [source] = [one for one in api("GET", "/sync/sources")["items"] if one["name"] == "scim:mass.example"]
    waiting = source["waiting"]
    same(sorted(step["name"] for step in waiting["steps"]), ["user5@mass.example", "user6@mass.example"])
    api("POST", "/sync/sources/scim:mass.example/approval", {"plan": waiting["id"]})
    provider.set_active(200, users[5], False)
    provider.call(204, "DELETE", users[6])
    provider.set_active(200, users[7], False)
    same([account(f"user{number}@mass.example")["enabled"] for number in range(5, 9)], [False, False, False, True])


run_named(globals())
