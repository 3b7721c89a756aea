//! JMAP for Contacts (RFC 9610), on the store that CardDAV uses.

use serde_json::{Value, json};
use sterna_cluster_tests::dav_client::{DavClient, card};
use sterna_cluster_tests::jmap_client::{JmapClient, Pending, request_text};
use sterna_cluster_tests::server::{TestServer, address};

use super::jmap_calls::{
    call, client, create, destroy, get, refused, session, start, state, text, update, visiting,
};

const CONTACTS: &str = "urn:ietf:params:jmap:contacts";

/// Returns the ids of the default address book and of the company's.
fn books(client: &JmapClient) -> [String; 2] {
    let response = call(client, "AddressBook/get", json!({}));
    let list = response["list"].as_array().expect("a list");
    [text(&list[0]["id"]), text(&list[list.len() - 1]["id"])]
}

fn person(book: &str, given: &str, surname: &str) -> Value {
    let components = json!([{"kind": "given", "value": given}, {"kind": "surname", "value": surname}]);
    json!({"addressBookIds": {book: true}, "name": {"components": components}})
}

fn found(client: &JmapClient, filter: Value) -> Value {
    let sort = json!([{"property": "name/surname"}]);
    call(client, "ContactCard/query", json!({"filter": filter, "sort": sort}))["ids"].take()
}

/// Reads an event stream until it reports a state. Pings limit the wait.
#[track_caller]
fn await_push(events: &mut Pending, account: &str, kind: &str, state: &Value) {
    for _ in 0..40 {
        let line = events.line().expect("an open stream");
        let data = line.strip_prefix("data: ").map(|data| serde_json::from_str::<Value>(data).expect("JSON"));
        if data.is_some_and(|data| data["changed"][account][kind] == *state) {
            return;
        }
    }
    panic!("no event for {kind}");
}

#[test]
fn undeleted_card_has_its_stored_lines() {
    let server = start(&["ann", "bob"]);
    let ann = client(&server, "ann");
    let sharee = client(&server, "bob");
    let bob = visiting(&sharee, &ann);
    let dav = DavClient::new(&server, "ann");
    let [book, _] = books(&ann);
    let share = json!({"shareWith": {&sharee.account: {"mayRead": true, "mayWrite": true}}});
    assert_eq!(update(&ann, "AddressBook", &book, share), Ok(()));
    for (uid, user, undeletes, has_etag, is_kept) in [
        ("a", &ann, true, false, true),
        ("b", &ann, false, false, false),
        ("c", &bob, true, true, true),
        ("d", &bob, true, false, false),
    ] {
        let line = format!("X-KEPT:{uid}");
        dav.put(&dav.contacts(&format!("contacts/{uid}.vcf")), &card(uid, &format!("FN:Bea\n{line}")))
            .expect(201);
        let old = text(&call(&ann, "ContactCard/query", json!({"filter": {"uid": uid}}))["ids"][0]);
        let response = call(user, "ContactCard/set", json!({"destroy": [old], "withEtags": true}));
        let etag = has_etag.then(|| text(&response["oldEtags"][&old]));
        let mut copy = person(&book, "Bea", "Berg");
        copy["uid"] = uid.into();
        let undelete = json!({"create": {"c": copy}, "undelete": undeletes, "undeleteEtag": etag});
        let response = call(user, "ContactCard/set", undelete);
        let id = text(&response["created"]["c"]["id"]);
        // Only the stored card has this name.
        assert_eq!(get(&ann, "ContactCard", &id)["name"]["full"] == "Bea", is_kept, "{response}");
        let stored = dav.get(&dav.contacts("contacts/")).expect(200).body;
        assert_eq!(stored.contains(&line), is_kept, "{stored}");
    }
}

#[test]
fn contacts_are_announced_only_after_use() {
    let server = TestServer::start(&["ann"]);
    let ann = client(&server, "ann");
    assert!(session(&ann)["capabilities"].get(CONTACTS).is_none());
    assert_eq!(ann.call("AddressBook/get", json!({})), refused("accountNotSupportedByMethod"));
    let dav = DavClient::new(&server, "ann");
    dav.put(&dav.contacts("contacts/a.vcf"), &card("a", "FN:A")).expect(201);
    let session = session(&ann);
    assert_eq!(session["primaryAccounts"][CONTACTS], ann.account);
    assert_eq!(
        session["accounts"][&ann.account]["accountCapabilities"][CONTACTS]["maxAddressBooksPerCard"],
        1
    );
}

#[test]
fn dav_and_jmap_share_their_changes() {
    let server = start(&["ann"]);
    let ann = client(&server, "ann");
    let dav = DavClient::new(&server, "ann");
    let [book, _] = books(&ann);
    let before = state(&ann, "ContactCard");
    let mut events = ann.send("GET /jmap/eventsource?types=ContactCard&ping=10", "", b"");
    assert_eq!(events.status(), 200);
    let kept = ["X-OWN;A=b:c", "PHOTO;ENCODING=b;TYPE=JPEG:/9j/AA==", "VERSION:3.0"];
    let path = dav.contacts("contacts/a.vcf");
    dav.put(&path, &card("a", &format!("FN:Bea\nN:;Bea;;;\n{}\n{}", kept[0], kept[1]))).expect(201);
    await_push(&mut events, &ann.account, "ContactCard", &state(&ann, "ContactCard"));
    let changes = call(&ann, "ContactCard/changes", json!({"sinceState": before}));
    let id = text(&changes["created"][0]);
    assert_eq!(get(&ann, "ContactCard", &id)["name"]["full"], "Bea");

    let token = dav.sync(&dav.contacts("contacts/"), "", None).expect("a first sync").token;
    assert_eq!(update(&ann, "ContactCard", &id, json!({"emails": {"e": {"address": "b@c.test"}}})), Ok(()));
    let stored = dav.get(&path).body;
    assert!(kept.iter().chain(&[":b@c.test"]).all(|line| stored.contains(line)), "{stored}");
    let new = create(&ann, "ContactCard", person(&book, "Cy", "Orr")).expect("a card");
    assert_eq!(dav.sync(&dav.contacts("contacts/"), &token, None).expect("a sync").changed.len(), 2);
    let all = dav.objects(&dav.contacts("contacts/"));
    assert!(all.iter().any(|(_, vcard)| vcard.contains(":Cy Orr")), "{all:?}");

    dav.delete(&path).expect(204);
    let changes = call(&ann, "ContactCard/changes", json!({"sinceState": changes["newState"]}));
    assert_eq!([&changes["created"], &changes["destroyed"]], [&json!([new]), &json!([id])]);
    assert_eq!(
        ann.call("ContactCard/changes", json!({"sinceState": "x"})),
        refused("cannotCalculateChanges")
    );
}

#[test]
fn books_keep_default_and_their_cards() {
    let server = start(&["ann"]);
    let ann = client(&server, "ann");
    let [first, _] = books(&ann);
    let before = state(&ann, "AddressBook");
    assert_eq!(create(&ann, "AddressBook", json!({"name": "x".repeat(256)})), refused("invalidProperties"));
    assert_eq!(destroy(&ann, "AddressBook", &first), refused("forbidden"));
    let arguments = json!({"create": {"new": {"name": "Club"}}, "onSuccessSetIsDefault": "#new"});
    let response = call(&ann, "AddressBook/set", arguments);
    assert_eq!(
        [&response["created"]["new"]["isDefault"], &response["updated"][&first]["isDefault"]],
        [true, false]
    );
    let club = text(&response["created"]["new"]["id"]);
    assert_eq!(call(&ann, "AddressBook/changes", json!({"sinceState": before}))["created"], json!([club]));

    let [moved, left] =
        ["A", "B"].map(|name| create(&ann, "ContactCard", person(&first, name, name)).expect("a card"));
    assert_eq!(update(&ann, "ContactCard", &moved, json!({"addressBookIds": {&club: true}})), Ok(()));
    assert_eq!(destroy(&ann, "AddressBook", &first), refused("addressBookHasContents"));
    call(&ann, "AddressBook/set", json!({"destroy": [first], "onDestroyRemoveContents": true}));
    let response =
        call(&ann, "ContactCard/get", json!({"ids": [moved, left], "properties": ["addressBookIds"]}));
    assert_eq!(response["list"], json!([{"id": moved, "addressBookIds": {&club: true}}]));
    assert_eq!(response["notFound"], json!([left]));
}

#[test]
fn cards_are_checked_and_searched() {
    let server = start(&["ann", "bob"]);
    let ann = client(&server, "ann");
    let [book, company] = books(&ann);
    let [zorn, abel] =
        ["Zorn", "Äbel"].map(|name| create(&ann, "ContactCard", person(&book, "Jo", name)).expect("a card"));
    assert_eq!(found(&ann, json!({"inAddressBook": book})), json!([abel, zorn]));
    assert_eq!(found(&ann, json!({"text": "äb jo*"})), json!([abel]));
    let uid = get(&ann, "ContactCard", &zorn)["uid"].take();
    assert_eq!(found(&ann, json!({"uid": uid, "updatedAfter": "2020-01-01T00:00:00Z"})), json!([zorn]));
    let many = json!({"filter": {"text": "a ".repeat(65)}});
    assert_eq!(ann.call("ContactCard/query", many), refused("unsupportedFilter"));

    let twin = json!({"uid": uid, "addressBookIds": {&book: true}});
    assert_eq!(create(&ann, "ContactCard", twin), refused("alreadyExists"));
    for patch in [json!({"uid": "b"}), json!({"emails": 1}), json!({"addressBookIds": {}})] {
        assert_eq!(update(&ann, "ContactCard", &zorn, patch), refused("invalidProperties"));
    }
    let colleague = text(&found(&ann, json!({"email": address("bob")}))[0]);
    assert_eq!(get(&ann, "ContactCard", &colleague)["addressBookIds"], json!({&company: true}));
    assert_eq!(get(&ann, "AddressBook", &company)["myRights"]["mayWrite"], false);
    assert_eq!(update(&ann, "ContactCard", &colleague, json!({"kind": "org"})), refused("forbidden"));
    assert_eq!(destroy(&ann, "ContactCard", &colleague), refused("forbidden"));

    let with_photo = |file: &[u8]| {
        let photo = json!({"kind": "photo", "blobId": ann.upload(file).expect("an upload")});
        update(&ann, "ContactCard", &zorn, json!({"media": {"p": photo}}))
    };
    assert_eq!(with_photo(b"\x89PNG"), Ok(()));
    assert_eq!(with_photo(b"<svg/>"), refused("invalidProperties"));
    assert_eq!(with_photo(&vec![0xff; 20_000_000]), refused("tooLarge"));
    assert_eq!(get(&ann, "ContactCard", &zorn)["media"]["p"]["uri"], "data:image/png;base64,iVBORw==");
}

#[test]
fn company_book_is_searched_like_own_cards() {
    let server = start(&["ann", "bob"]);
    let ann = client(&server, "ann");
    let [book, company] = books(&ann);
    let own = create(&ann, "ContactCard", person(&book, "Bob", "Zorn")).expect("a card");
    let colleague = text(&found(&ann, json!({"inAddressBook": company, "email": "BOB@"}))[0]);
    assert_eq!(found(&ann, json!({"text": "bOb"})), json!([colleague, own]));
    for (filter, ids) in [
        (json!({"text": "example bo*"}), json!([colleague])),
        (json!({"text": "bob", "inAddressBook": book}), json!([own])),
        (json!({"text": "\"bob zorn\""}), json!([own])),
        (json!({"text": "\"example bob\""}), json!([])),
        (json!({"text": "bob", "kind": "location"}), json!([])),
        (json!({"text": "bob", "name": "zorn"}), json!([own])),
        (json!({"email": "zorn"}), json!([])),
    ] {
        assert_eq!(call(&ann, "ContactCard/query", json!({"filter": filter}))["ids"], ids, "{filter}");
    }
}

#[test]
fn colleagues_are_ranked_and_sorted_by_name() {
    let server = start(&["ann", "hamid", "amy"]);
    let ann = client(&server, "ann");
    let names = |arguments: Value| -> Vec<String> {
        let ids = call(&ann, "ContactCard/query", arguments)["ids"].take();
        let name = |id| text(&get(&ann, "ContactCard", &text(id))["name"]["full"]);
        ids.as_array().expect("a list").iter().map(name).collect()
    };
    assert_eq!(names(json!({"filter": {"text": "am"}, "limit": 1})), [address("amy")]);
    assert_eq!(names(json!({"sort": [{"property": "name"}]})), ["amy", "ann", "hamid"].map(address));
}

#[test]
fn card_is_moved_and_changed_together() {
    let server = start(&["ann"]);
    let ann = client(&server, "ann");
    let dav = DavClient::new(&server, "ann");
    let [first, _] = books(&ann);
    let club = create(&ann, "AddressBook", json!({"name": "Club"})).expect("a book");
    let id = create(&ann, "ContactCard", person(&first, "A", "B")).expect("a card");
    // The card fits into the account, but not with this note.
    server.cli(&["account", "set", &address("ann"), "--quota", "10kB"]);
    let patch = |note: &str| json!({"addressBookIds": {&club: true}, "notes": {"n": {"note": note}}});
    assert_eq!(update(&ann, "ContactCard", &id, patch(&"x".repeat(20_000))), refused("overQuota"));
    assert_eq!(dav.objects(&dav.contacts("contacts/")).len(), 1);

    assert_eq!(update(&ann, "ContactCard", &id, patch("Treasurer")), Ok(()));
    let moved = get(&ann, "ContactCard", &id);
    assert_eq!(moved["addressBookIds"], json!({&club: true}));
    assert_eq!(moved["notes"]["n"]["note"], "Treasurer");
}

#[test]
fn shared_book_grants_only_its_rights() {
    let server = start(&["ann", "bob"]);
    let ann = client(&server, "ann");
    let bob = client(&server, "bob");
    let visitor = visiting(&bob, &ann);
    let [private, _] = books(&ann);
    let club = create(&ann, "AddressBook", json!({"name": "Club"})).expect("a book");
    let [secret, member] =
        [&private, &club].map(|book| create(&ann, "ContactCard", person(book, "A", "B")).expect("a card"));
    assert_eq!(visitor.call("ContactCard/get", json!({})), refused("accountNotFound"));
    let before = session(&bob)["state"].take();
    let mut events = bob.send("GET /jmap/eventsource?types=*&ping=10", "", b"");
    assert_eq!(events.status(), 200);

    let share = |rights: Value| {
        update(&ann, "AddressBook", &club, json!({format!("shareWith/{}", bob.account): rights}))
    };
    assert_eq!(share(json!({"mayRead": true})), Ok(()));
    await_push(&mut events, &ann.account, "AddressBook", &state(&visitor, "AddressBook"));
    let session = session(&bob);
    let account = &session["accounts"][&ann.account];
    assert!(session["state"] != before && account["isReadOnly"] == true, "{session}");
    assert!(account["accountCapabilities"][CONTACTS].is_object(), "{session}");
    assert_eq!(visitor.call("Mailbox/get", json!({})), refused("accountNotSupportedByMethod"));
    assert_eq!(found(&visitor, Value::Null), json!([member]));
    assert_eq!(get(&visitor, "ContactCard", &secret), Value::Null);
    assert_eq!(destroy(&visitor, "ContactCard", &member), refused("forbidden"));
    assert_eq!(update(&visitor, "AddressBook", &club, json!({"isSubscribed": false})), Ok(()));
    assert_eq!(get(&ann, "AddressBook", &club)["isSubscribed"], true);

    assert_eq!(share(json!({"mayRead": true, "mayWrite": true})), Ok(()));
    let more = json!({"shareWith": {&bob.account: {"mayShare": true}}});
    assert_eq!(update(&visitor, "AddressBook", &club, more), refused("forbidden"));
    assert_eq!(destroy(&visitor, "AddressBook", &club), refused("forbidden"));
    let [own, _] = books(&bob);
    let copy = json!({
        "accountId": bob.account, "fromAccountId": ann.account, "onSuccessDestroyOriginal": true,
        "create": {
            "a": {"id": member, "addressBookIds": {&own: true}},
            "b": {"id": secret, "addressBookIds": {&own: true}},
        },
    });
    let responses = bob.request(&request_text(&[("ContactCard/copy", copy)])).expect("responses");
    assert_eq!(responses[0]["notCreated"]["b"]["type"], "notFound");
    assert_eq!(found(&bob, json!({"inAddressBook": own})), json!([responses[0]["created"]["a"]["id"]]));
    assert_eq!(responses[1]["destroyed"], json!([member]));

    assert_eq!(share(Value::Null), Ok(()));
    assert_eq!(visitor.call("AddressBook/get", json!({})), refused("accountNotFound"));
}

#[test]
fn app_password_without_dav_reaches_no_collection() {
    let server = start(&["ann"]);
    let ann = address("ann");
    for (protocols, refusal) in [("jmap", true), ("jmap,dav", false)] {
        let made =
            server.cli(&["account", "app-password", &ann, "--add", protocols, "--protocols", protocols]);
        let phone = JmapClient::log_in_with(&server, &ann, made.stdout.trim()).expect("a login");
        call(&phone, "Mailbox/get", json!({}));
        for method in ["AddressBook/get", "Calendar/get"] {
            let error = phone.call(method, json!({})).err();
            assert_eq!(error.map(|error| error.contains("forbidden")), refusal.then_some(true), "{method}");
        }
    }
}
