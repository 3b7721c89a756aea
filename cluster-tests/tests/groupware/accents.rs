//! Searches in contacts and colleagues ignore accents, as those in mail do.

use serde_json::{Value, json};
use sterna_cluster_tests::dav_client::{DavClient, card};
use sterna_cluster_tests::server::address;

use super::jmap_calls::{call, client, start};

#[test]
fn searches_ignore_accents_in_both_directions() {
    let server = start(&["ann", "bob"]);
    server.cli(&["account", "set", &address("bob"), "--name", "Søren Großmann"]);
    let dav = DavClient::new(&server, "ann");
    for (uid, name) in [("a", "FN:İpek Öztürk"), ("b", "FN:Łukasz Rene\u{301}"), ("c", "FN:Jurgen Strasse")]
    {
        dav.put(&dav.contacts(&format!("contacts/{uid}.vcf")), &card(uid, name)).expect(201);
    }
    let ann = client(&server, "ann");
    let count = |kind: &str, filter: Value| {
        let response = call(&ann, &format!("{kind}/query"), json!({"filter": filter}));
        response["ids"].as_array().expect("ids").len()
    };
    for text in ["ozt", "özt", "ipek", "lukasz", "rene", "René", "Jürgen Straße", "soren grossm"] {
        assert_eq!(count("ContactCard", json!({"text": text})), 1, "{text}");
        assert_eq!(count("ContactCard", json!({"name": text})), 1, "{text}");
    }
    assert_eq!(count("ContactCard", json!({"text": "oztx"})), 0);
    assert_eq!(count("Principal", json!({"name": "SOREN GROSS"})), 1);
}
