"""Request sequences in the forms that four identity providers use.

They are not recordings. Those of Entra ID and Okta were written from the providers' documentation, and those of
authentik and of Keycloak's extension keycloak-scim from their source code.
"""

from scim_service import (
    GROUP,
    MAIL_GROUP,
    USER,
    Provider,
    account,
    api,
    id_of,
    log_in,
    receivers,
    run_named,
    same,
)

ENTERPRISE = "urn:ietf:params:scim:schemas:extension:enterprise:2.0:User"


def entra_users() -> None:
    entra = Provider.of_new_customer("entra.example", "entra-2.example")
    # "Test Connection" asks for a name that does not exist.
    same(entra.find("/Users", 'userName eq "0c1b7a52-3f0e-4b7e-9d53-5d0e6e1c2a90"', aadOptscim062020=""), [])
    ann = entra.add_user(
        "amueller@tenant.onmicrosoft.example",
        schemas=[USER, ENTERPRISE],
        externalId="amueller",
        active=True,
        emails=[{"primary": True, "type": "work", "value": "Ann@entra.example"}],
        meta={"resourceType": "User"},
        name={"formatted": "Ann Müller", "familyName": "Müller", "givenName": "Ann"},
        roles=[],
        **{ENTERPRISE: {"department": "Sales"}},
    )
    same(account("ann@entra.example")["name"], "Ann Müller")
    for condition in [
        'userName eq "AMueller@tenant.onmicrosoft.example"',
        'externalId eq "amueller"',
        'emails[type eq "work"].value eq "ann@entra.example"',
    ]:
        same([user["id"] for user in entra.find("/Users", condition)], [id_of(ann)])
    before = account("ann@entra.example")["id"]
    changed = entra.patch(
        200,
        ann,
        {"op": "Replace", "path": 'emails[type eq "work"].value', "value": "ann.stone@entra-2.example"},
        {"op": "Add", "path": 'emails[type eq "other"].Value', "value": "smtp:sales@entra.example"},
        {"op": "Replace", "path": "name.familyName", "value": "Stone"},
        {"op": "Add", "path": 'phoneNumbers[type eq "work"].value', "value": "555"},
        {"op": "Add", "path": ENTERPRISE + ":manager", "value": "someone"},
        {"op": "replace", "value": {"displayName": "Ann <b>Stone</b>", "name.givenName": "Anna"}},
    )
    same(changed["name"], {"formatted": "Ann Müller", "familyName": "Stone", "givenName": "Anna"})
    address = "ann.stone@entra-2.example"
    same([account(address)["id"], account(address)["name"]], [before, "Ann <b>Stone</b>"])
    same([account(address)["phone"], account(address)["department"]], ["555", "Sales"])
    entra.patch(200, ann, {"op": "Remove", "path": ENTERPRISE + ":department"}, {"op": "Add", "path": "title", "value": "Cook"})
    same([account(address)["title"], account(address)["department"]], ["Cook", ""])
    same([receivers("ann@entra.example"), receivers("sales@entra.example")], [[address], [address]])

    # A user in the recycle bin gets the object's id in front of its name.
    bob = entra.add_user("bob@entra.example", active="True", externalId="0c1b7a52-3f0e-4b7e-9d53-5d0e6e1c2a90")
    recycled = {"op": "Replace", "path": "userName", "value": "0c1b7a523f0e4b7ebob@entra.example"}
    same(entra.patch(200, bob, {"op": "Replace", "path": "active", "value": "False"}, recycled)["active"], False)
    same(account("bob@entra.example")["enabled"], False)
    restored = {**recycled, "value": "bob@entra.example"}
    entra.patch(200, bob, {"op": "Replace", "path": "active", "value": "True"}, restored)
    same(account("bob@entra.example")["enabled"], True)
    guest = {"userName": "eve_other.example#EXT#@tenant.onmicrosoft.example", "emails": [{"value": "e@other.example"}]}
    assert "no address" in entra.call(400, "POST", "/Users", guest)["detail"]


def entra_groups() -> None:
    entra = Provider.of_new_customer("teams.example")
    ann, bob, cid = (id_of(entra.add_user(f"{name}@teams.example")) for name in ["ann", "bob", "cid"])
    new = {"schemas": [GROUP, "http://schemas.microsoft.com/2006/11/ResourceManagement/ADSCIM/2.0/Group"]}
    group = entra.call(201, "POST", "/Groups", {**new, "externalId": "8aa1", "displayName": "Sales", "members": []})
    path = "/Groups/" + group["id"]
    added = [{"$ref": None, "value": user} for user in [ann, bob, cid]]
    for _ in range(2):
        entra.patch(204, path, {"op": "Add", "path": "members", "value": added})
    [found] = entra.find("/Groups", 'displayName eq "sales"', excludedAttributes="members")
    assert found["id"] == group["id"] and "members" not in found, found
    same(api("GET", "/domains/teams.example/groups")["items"], [])

    entra.patch(204, path, {"op": "Add", "path": MAIL_GROUP + ":email", "value": "sales@teams.example"})
    same(receivers("sales@teams.example"), ["ann@teams.example", "bob@teams.example", "cid@teams.example"])
    entra.patch(204, path, {"op": "Remove", "path": "members", "value": [{"$ref": None, "value": ann}]})
    entra.patch(204, path, {"op": "remove", "path": f'members[value eq "{bob}"]'})
    same(receivers("sales@teams.example"), ["cid@teams.example"])
    for user, count in [(ann, 0), (cid, 1)]:
        condition = f'id eq "{group["id"]}" and members[value eq "{user}"]'
        same(len(entra.find("/Groups", condition, excludedAttributes="members")), count)
    entra.patch(204, path, {"op": "Replace", "path": MAIL_GROUP + ":email", "value": "orders@teams.example"})
    same([receivers("orders@teams.example"), receivers("sales@teams.example")], [["cid@teams.example"]] * 2)
    entra.call(204, "DELETE", path)
    api("GET", "/groups/orders@teams.example", status=404)
    entra.call(404, "GET", path)


def okta() -> None:
    okta = Provider.of_new_customer("okta.example")
    same(okta.call(200, "GET", "/Users?startIndex=1&count=2")["totalResults"], 0)
    api("POST", "/accounts", {"address": "old@okta.example", "name": "Imported"})
    imported = account("old@okta.example")["id"]
    paths = []
    for name in ["old", *(f"user{number}" for number in range(11))]:
        address = f"{name}@okta.example"
        same(okta.find("/Users", f'userName eq "{address}"', startIndex=1, count=100), [])
        emails = [{"primary": True, "value": address, "type": "work"}]
        paths.append(okta.add_user(address, emails=emails, displayName=name, locale="en-US", groups=[], password="1mz050nq"))
    same([account("old@okta.example")["id"], account("old@okta.example")["name"]], [imported, "old"])
    assert not log_in("user0@okta.example", "1mz050nq"), "the placeholder is no password"
    pages = [okta.call(200, "GET", f"/Users?startIndex={start}&count=5") for start in [1, 6, 11, 16]]
    same([(page["totalResults"], page["itemsPerPage"]) for page in pages], [(12, 5), (12, 5), (12, 2), (12, 0)])
    same([user["id"] for page in pages for user in page["Resources"]], sorted(map(id_of, paths)))

    user = okta.call(200, "GET", paths[1])
    okta.call(200, "PUT", paths[1], {**user, "displayName": "Una", "active": False})
    same(account("user0@okta.example")["enabled"], False)
    # A new person with this name would cause the same request, so an administrator confirms the return.
    okta.set_active(409, paths[1], True)
    api("PATCH", "/accounts/user0@okta.example", {"enabled": True})
    okta.set_active(200, paths[1], True)
    same([account("user0@okta.example")[field] for field in ["enabled", "name"]], [True, "Una"])

    group = okta.call(201, "POST", "/Groups", {"schemas": [GROUP], "displayName": "all@okta.example", "members": []})
    path = "/Groups/" + group["id"]
    members = [{"value": id_of(user), "display": "any"} for user in paths]
    okta.patch(204, path, {"op": "replace", "value": {"id": group["id"], "displayName": "all@okta.example"}})
    okta.patch(204, path, {"op": "replace", "path": "members", "value": members[:3]})
    removal = {"op": "remove", "path": f'members[value eq "{members[0]["value"]}"]'}
    okta.patch(204, path, removal, {"op": "add", "path": "members", "value": members[3:4]})
    same(receivers("all@okta.example"), [f"user{number}@okta.example" for number in range(3)])
    replaced = okta.call(200, "PUT", path, {"schemas": [GROUP], "displayName": "all@okta.example", "members": members[:1]})
    same([member["value"] for member in replaced["members"]], [members[0]["value"]])
    same(receivers("all@okta.example"), ["old@okta.example"])


def keycloak() -> None:
    keycloak = Provider.of_new_customer("keycloak.example")
    user = {"schemas": [USER], "externalId": "f1", "userName": "amueller", "displayName": "Ann", "emails": [], "roles": []}
    ann = keycloak.add_user("amueller", **{**user, "active": True, "id": None})
    same(account("amueller@keycloak.example")["name"], "Ann")
    user |= {"id": id_of(ann), "meta": {"location": ann[1:]}, "active": True}
    keycloak.call(200, "PUT", ann, {**user, "emails": [{"primary": True, "value": "ann@keycloak.example"}]})
    same(receivers("amueller@keycloak.example"), ["ann@keycloak.example"])
    # An address elsewhere, or none, does not take the account's address away.
    for emails in [[{"primary": True, "value": "ann@elsewhere.example"}], []]:
        keycloak.call(200, "PUT", ann, {**user, "emails": emails})
        same(account("ann@keycloak.example")["enabled"], True)
    keycloak.call(204, "DELETE", ann)
    same(account("ann@keycloak.example")["enabled"], False)


def authentik() -> None:
    authentik = Provider.of_new_customer("authentik.example")
    features = authentik.call(200, "GET", "/ServiceProviderConfig")
    same([features["patch"]["supported"], features["bulk"]["maxOperations"]], [True, 1000])
    user = {
        "schemas": [USER],
        "externalId": "5f" * 32,
        "userName": "ann",
        "name": {"formatted": "Ann Stone", "familyName": "Stone", "givenName": "Ann"},
        "active": True,
        "emails": [{"value": "ann.stone@authentik.example", "type": "other", "primary": True}],
    }
    ann = authentik.add_user("ann", **user)
    # After a conflict it looks the user up.
    same(authentik.call(409, "POST", "/Users", user)["scimType"], "uniqueness")
    same(authentik.find("/Users", 'userName eq "ann"')[0]["id"], id_of(ann))
    group = {"schemas": [GROUP], "externalId": "77", "displayName": "staff@authentik.example"}
    path = "/Groups/" + authentik.call(201, "POST", "/Groups", group)["id"]
    same(authentik.call(200, "GET", path)["members"], [])
    authentik.patch(204, path, {"op": "add", "path": "members", "value": [{"value": id_of(ann)}]})
    authentik.patch(204, path, {"op": "replace", "path": None, "value": {**group, "id": id_of(path)}})
    authentik.call(200, "PUT", path, group)
    same(receivers("staff@authentik.example"), ["ann.stone@authentik.example"])

    # A user that loses access to the application is deleted, and is created again when it gets access.
    before = account("ann.stone@authentik.example")["id"]
    authentik.call(204, "DELETE", ann)
    same([authentik.call(200, "GET", path)["members"], receivers("staff@authentik.example")], [[], []])
    assert authentik.add_user("ann", **user) != ann
    authentik.call(404, "DELETE", ann)
    same([account("ann.stone@authentik.example")[field] for field in ["id", "enabled"]], [before, True])


run_named(globals())
