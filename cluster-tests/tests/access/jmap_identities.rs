//! JMAP's identities: the addresses that they list, their signatures, and their changes.

use serde_json::{Value, json};
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::jmap_client::JmapClient;
use sterna_cluster_tests::server::{DOMAIN, TestServer};

use crate::support::jmap_objects::{
    all, call, changes, client, create, create_id, destroy, get, state, submission, update,
};
use crate::support::mail;

const KIND: &str = "Identity";
const ANN: &str = "ann@example.test";

fn addresses(client: &JmapClient) -> Vec<String> {
    all(client, KIND)
        .iter()
        .map(|identity| identity["email"].as_str().expect("an address").to_owned())
        .collect()
}

#[test]
fn each_sending_address_has_identity() {
    let server = TestServer::start(&["ann", "bob"]);
    let commands: [&[&str]; 11] = [
        &["domain", "add", "other.test"],
        &["domain", "add-name", "second.test", DOMAIN],
        &["alias", "add", "info@other.test", "Ann+info@second.test"],
        &[
            "alias",
            "add",
            "sales@other.test",
            "info@other.test",
            "bob@example.test",
            "--send-as",
            "info@other.test",
        ],
        &["alias", "add", "boss@other.test", "bob@example.test", ANN],
        &["account", "add", "team@example.test", "--shared", "--name", "The Team"],
        &["account", "add", "read@example.test", "--shared"],
        &["account", "share", "team@example.test", "--with", ANN],
        &["account", "share", "read@example.test", "--with", ANN, "--rights", "lr"],
        &["group", "add", "staff@example.test", "--owner", "bob@example.test", "--member", ANN],
        &["group", "set", "staff@example.test", "--send-as", "members"],
    ];
    commands.into_iter().for_each(|command| drop(server.cli(command)));
    let ann = client(&server, "ann");
    let expected = [
        ANN,
        "ann@second.test",
        "info@other.test",
        "sales@other.test",
        "team@example.test",
        "team@second.test",
        "staff@example.test",
    ];
    assert_eq!(addresses(&ann), expected);
    let identities = all(&ann, KIND);
    assert_eq!(identities[4]["name"], "The Team");
    assert_eq!(identities[0].get("isPersonal"), None);
    let kinds = call(&ann, "Identity/get", json!({"properties": ["isPersonal"]}));
    for position in 0..expected.len() {
        assert_eq!(kinds["list"][position]["isPersonal"], position < 4, "{}", identities[position]);
    }
    for (identity, address) in identities.iter().zip(expected) {
        let mut wanted = submission(&ann, &format!("From: {address}\r\nTo: bob@example.test"));
        wanted["identityId"] = identity["id"].clone();
        assert_eq!(
            create(&ann, "EmailSubmission", wanted).expect(address)["envelope"]["mailFrom"]["email"],
            address
        );
    }
    mail::wait_for_messages(&server, "bob", expected.len());

    let before = state(&ann, KIND);
    server.cli(&["alias", "set", "sales@other.test", "bob@example.test"]);
    assert_eq!(changes(&ann, KIND, &before), json!([[], [], [identities[3]["id"]]]));
    server.cli(&["domain", "delete", "--yes", "other.test"]);
    wait_for("the domain's aliases to go", || (addresses(&ann).len() == expected.len() - 2).then_some(()));
}

#[test]
fn renames_keep_settings_of_identities() {
    let server = TestServer::start(&["ann"]);
    server.cli(&["domain", "add-name", "second.test", DOMAIN]);
    server.cli(&["account", "add", "team@example.test", "--shared"]);
    server.cli(&["account", "share", "team@example.test", "--with", ANN]);
    let identity = |client: &JmapClient, email: &str| {
        wait_for(email, || all(client, KIND).into_iter().find(|identity| identity["email"] == email))
    };
    let sign = |client: &JmapClient, email: &str, text: &str| {
        let id = identity(client, email)["id"].as_str().expect("an id").to_owned();
        assert_eq!(update(client, KIND, &id, json!({"textSignature": text})), Ok(()));
    };
    let ann = client(&server, "ann");
    for email in [ANN, "ann@second.test", "team@example.test"] {
        sign(&ann, email, email);
    }
    server.cli(&["account", "rename", ANN, "anna@example.test"]);
    server.cli(&["account", "rename", "team@example.test", "crew@example.test"]);
    let anna = client(&server, "anna");
    for (new, old) in [
        ("anna@example.test", ANN),
        ("anna@second.test", "ann@second.test"),
        ("crew@example.test", "team@example.test"),
    ] {
        assert_eq!(identity(&anna, new)["textSignature"], old);
    }
    sign(&anna, "crew@example.test", "");
    assert_eq!(identity(&anna, "crew@example.test")["textSignature"], "");
    sign(&anna, "anna@example.test", "Anna");
    server.cli(&["account", "rename", "anna@example.test", "anne@example.test"]);
    let anne = client(&server, "anne");
    assert_eq!(identity(&anne, "anne@example.test")["textSignature"], "Anna");
    sign(&anne, "anna@example.test", "Old");
    assert_eq!(identity(&anne, "anne@example.test")["textSignature"], "Anna");
}

#[test]
fn identities_keep_signatures_and_report_changes() {
    let mut server = TestServer::start(&["ann", "bob"]);
    let ann = client(&server, "ann");
    let own = all(&ann, KIND)[0]["id"].as_str().expect("an id").to_owned();
    let first = state(&ann, KIND);
    let settings = json!({
        "name": "Ann Ä",
        "textSignature": "-- \nAnn",
        "htmlSignature": "<b>Ann</b>",
        "replyTo": [{"name": null, "email": "reply@elsewhere.test"}],
    });
    assert_eq!(update(&ann, KIND, &own, settings.clone()), Ok(()));
    let created =
        create(&ann, KIND, json!({"email": "ann+shop@example.test", "name": "Shop"})).expect("created");
    let shop = created["id"].as_str().expect("an id");
    assert_eq!((&created["mayDelete"], &created["textSignature"]), (&json!(true), &json!("")));
    let changed = state(&ann, KIND);

    for (patch, error) in [
        (json!({"name": "lost", "email": "bob@example.test"}), "invalidProperties"),
        (json!({"name": "two\r\nBcc: lines"}), "invalidProperties"),
        (json!({"bcc": "x"}), "invalidProperties"),
        (json!({"replyTo/0/name": "x"}), "invalidPatch"),
        (json!({"name": "lost", "htmlSignature": "x".repeat(100_000)}), "tooLarge"),
    ] {
        assert_eq!(update(&ann, KIND, &own, patch), Err(json!(error)));
    }
    assert_eq!(
        create(&ann, KIND, json!({"email": "bob@example.test"})).expect_err("foreign")["type"],
        "forbiddenFrom"
    );
    assert_eq!(destroy(&ann, KIND, &own), Err(json!("forbidden")));
    assert_eq!(get(&client(&server, "bob"), KIND, shop), Value::Null);

    server.kill();
    server.run();
    assert_eq!(state(&ann, KIND), changed);
    let stored = get(&ann, KIND, &own);
    settings.as_object().into_iter().flatten().for_each(|(name, value)| assert_eq!(&stored[name], value));
    assert_eq!(changes(&ann, KIND, &first), json!([[shop], [own], []]));
    assert_eq!(destroy(&ann, KIND, shop), Ok(()));
    assert_eq!(changes(&ann, KIND, &changed), json!([[], [], [shop]]));

    let many: Value = (0..100).map(|number| (number.to_string(), json!({"email": ANN}))).collect();
    let refused = call(&ann, "Identity/set", json!({"create": many}))["notCreated"].take();
    assert_eq!(
        refused.as_object().expect("one too many").values().map(|error| &error["type"]).collect::<Vec<_>>(),
        ["overQuota"]
    );
    create_id(&client(&server, "bob"), KIND, json!({"email": "bob@example.test"}));
}
