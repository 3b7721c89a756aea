"""What users, guests and a helpdesk can make a provider ask for, and requests that a provider does not repeat."""

from scim_service import (
    PASSWORD,
    Object,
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


def with_email(name: str, address: str) -> Object:
    return {"userName": name, "active": True, "emails": [{"value": address}]}


def add_group(provider: Provider, address: str, *users: str) -> str:
    members = [{"value": id_of(user)} for user in users]
    return "/Groups/" + provider.call(201, "POST", "/Groups", {"displayName": address, "members": members})["id"]


def app_password(address: str) -> str:
    return api("POST", f"/accounts/{address}/app-passwords", {"name": "phone"})["password"]


def waiting_plan(provider: Provider) -> Object:
    return api("GET", f"/sync/sources/scim:{provider.domain}").get("waiting") or {}


def decide(provider: Provider, **fields: object) -> None:
    body = {"plan": waiting_plan(provider)["id"], **fields}
    assert not api("POST", f"/sync/sources/scim:{provider.domain}/approval", body).get("waiting")


def reserved_addresses() -> None:
    provider = Provider.of_new_customer("roles.example")
    eve = provider.add_user("eve")
    add_group(provider, "team@roles.example", provider.add_user("ann"))
    api("POST", "/accounts", {"address": "webmaster@roles.example"})
    for name in ["hostmaster", "Admin", "postmaster", "abuse+x", "webmaster", "ann+bank", "team-owner"]:
        address = f"{name}@roles.example"
        assert "reserved" in provider.call(409, "PUT", eve, with_email("eve", address))["detail"]
        provider.patch(409, eve, {"op": "add", "path": "emails", "value": [{"value": "eve@roles.example"}, {"value": address}]})
        provider.call(409, "POST", "/Users", {"userName": name})
        provider.call(409, "POST", "/Groups", {"displayName": address})
    same([receivers("ann+bank@roles.example"), receivers("hostmaster@roles.example")], [["ann@roles.example"], []])
    api("POST", "/aliases", {"address": "hostmaster@roles.example", "targets": ["eve@roles.example"]})
    emails = [{"value": f"{name}@roles.example"} for name in ["eve", "hostmaster", "eve+shop"]]
    provider.call(200, "PUT", eve, {"userName": "eve", "emails": emails})


def guests() -> None:
    provider = Provider.of_new_customer("guests.example")
    api("POST", "/accounts", {"address": "info@guests.example"})
    gus, info = (provider.add_user(name, emails=[{"value": f"{name}@elsewhere.example"}]) for name in ["gus", "info"])
    api("GET", "/accounts/gus@guests.example", status=404)
    problems = api("GET", "/sync/sources/scim:guests.example")["last_run"]["problems"]
    same(sorted(problem["entry"] for problem in problems), ["gus", "info"])
    provider.call(409, "PUT", info, with_email("info", "info@guests.example"))
    provider.call(200, "PUT", info, {"userName": "info", "active": True})
    provider.call(204, "DELETE", info)
    same([account("info@guests.example")["enabled"], account("info@guests.example").get("source")], [True, None])

    add_group(provider, "all@guests.example", gus)
    provider.call(200, "PUT", gus, with_email("gus", "gus@guests.example"))
    same(receivers("all@guests.example"), ["gus@guests.example"])


def former_rules() -> None:
    provider = Provider.of_new_customer("former.example")
    provider.add_user("admin", emails=[{"value": "someone@elsewhere.example"}])
    same(account("admin@former.example")["enabled"], True)


def emptied_groups() -> None:
    """keycloak-scim leaves out the members of an empty group."""
    provider = Provider.of_new_customer("empty.example")
    members = [{"value": id_of(provider.add_user("ann"))}]
    group = {"displayName": "team@empty.example", "externalId": FIRST_ID}
    path = "/Groups/" + provider.call(201, "POST", "/Groups", group)["id"]
    provider.call(200, "PUT", path, {**group, "members": members})
    same([provider.call(200, "PUT", path, group)["members"], receivers("team@empty.example")], [[], []])
    provider.patch(204, path, {"op": "add", "path": "members", "value": members})
    provider.call(200, "PUT", path, group)
    same(receivers("team@empty.example"), ["ann@empty.example"])
    provider.call(200, "PUT", path, {**group, "members": members})
    provider.call(200, "PUT", path, group)
    same(receivers("team@empty.example"), [])


def approvals() -> None:
    provider = Provider.of_new_customer("approve.example")
    users = [provider.add_user(f"u{number}") for number in range(15)]
    add_group(provider, "all@approve.example", *users[5:8])
    api("POST", "/accounts", {"address": "old@approve.example"})
    password = app_password("u5@approve.example")
    for user in users[:5]:
        provider.set_active(200, user, False)
    provider.set_active(429, users[5], False)
    provider.call(429, "DELETE", users[6])
    provider.call(429, "POST", "/Users", {"userName": "old", "active": False})
    provider.set_active(429, users[7], False)
    provider.set_active(200, users[7], True)
    decide(provider)
    same([account(f"{name}@approve.example")["enabled"] for name in ["u5", "u6", "old", "u7"]], [False, False, False, True])
    same(provider.call(200, "GET", users[5])["active"], False)
    same(receivers("all@approve.example"), ["u5@approve.example", "u7@approve.example"])
    api("PATCH", "/accounts/u5@approve.example", {"enabled": True})
    assert not log_in("u5@approve.example", password)
    provider.call(201, "POST", "/Users", {"userName": "old", "active": False})

    for user in users[8:13]:
        provider.set_active(200, user, False)
    provider.set_active(429, users[13], False)
    provider.set_active(200, users[13], True)
    same(waiting_plan(provider), {})
    provider.call(429, "DELETE", users[14])
    api("POST", "/sync/sources/scim:approve.example/approval", {"plan": "1-1"}, status=412)
    decide(provider, discard=True)
    same([account(f"u{number}@approve.example")["enabled"] for number in [13, 14]], [True, True])


def helpdesk_rights() -> None:
    provider = Provider.of_new_customer("desk.example")
    helpdesk = Provider(provider.domain, new_token("it@desk.example"))
    api("POST", "/accounts", {"address": "ann@desk.example", "password": PASSWORD})
    password = app_password("ann@desk.example")
    assert "mail_access" in helpdesk.call(403, "POST", "/Users", {"userName": "ann", "active": False})["detail"]
    ann = helpdesk.add_user("ann", externalId=FIRST_ID)
    add_group(provider, "board@desk.example", ann)
    api("PUT", "/accounts/ann@desk.example/role", {"domains": [provider.domain], "mail_access": False})
    own = Provider(provider.domain, new_token("ann@desk.example"))
    own.call(200, "GET", ann)
    assert log_in("ann@desk.example", PASSWORD)
    helpdesk.set_active(200, ann, False)
    assert not log_in("ann@desk.example", password)
    assert not log_in("ann@desk.example", PASSWORD)
    own.call(401, "GET", ann)
    assert "mail_access" in helpdesk.call(403, "DELETE", ann)["detail"]
    helpdesk.set_active(200, ann, True)
    assert log_in("ann@desk.example", password)
    same(receivers("board@desk.example"), ["ann@desk.example"])

    # The helpdesk's suspension does not take the place of the provider's.
    helpdesk.set_active(200, ann, False)
    provider.set_active(200, ann, False)
    provider.set_active(200, ann, True)
    assert not log_in("ann@desk.example", password)

    # The former address of a deleted user still gets that user's mail, also if it needs quotes.
    provider = Provider.of_new_customer("quotes.example")
    helpdesk = Provider(provider.domain, new_token("it@quotes.example"))
    for name, new_name in [("cid", "cid2"), ('"d e"', "dan2")]:
        user = provider.add_user(name)
        provider.call(200, "PUT", user, {"userName": new_name})
        provider.call(204, "DELETE", user)
        assert "mail_access" in helpdesk.call(403, "POST", "/Users", {"userName": name})["detail"]


def helpdesk_holds_up_nothing() -> None:
    provider = Provider.of_new_customer("block.example")
    helpdesk = Provider(provider.domain, new_token("it@block.example"))
    users = [provider.add_user(f"u{number}") for number in range(12)]
    for user in users[:5]:
        helpdesk.set_active(200, user, False)
    helpdesk.set_active(429, users[5], False)
    provider.set_active(200, users[5], False)
    for _ in range(6):
        api("PATCH", "/accounts/u5@block.example", {"enabled": True})
        provider.set_active(200, users[5], False)
    for user in users[6:10]:
        provider.set_active(200, user, False)
    provider.set_active(429, users[10], False)
    helpdesk.set_active(200, users[10], True)
    decide(provider)
    same([account(f"u{number}@block.example")["enabled"] for number in [5, 10, 11]], [False, False, True])


run_named(globals())
