//! Tests of filters, PATCH and limits. Whole dialogues are in `cluster-tests/clients/scim_providers.py`.

use proptest::prelude::*;
use serde_json::{Value, json};

use crate::document::Document;
use crate::filter::Lookup;
use crate::parser::{self, SCIM_FILTER_DEPTH, SCIM_FILTER_OCTETS};
use crate::patch::{self, SCIM_PATCH_CHANGES};
use crate::query::Query;
use crate::schema::{ENTERPRISE_EXTENSION, GROUP, USER};

fn ann() -> Value {
    json!({
        "userName": "Ann",
        "externalId": "Ab1",
        "active": true,
        "name": { "givenName": "Ann", "familyName": "O\"Neil" },
        "emails": [
            { "type": "work", "value": "ann@a.example", "primary": true },
            { "type": "home", "value": "ann@b.example" },
        ],
    })
}

fn patched(operations: Value) -> Result<Value, Option<&'static str>> {
    let before = Document::read(&USER, &ann()).expect("valid");
    let after = patch::apply(&before, &json!({ "Operations": operations }));
    after.map(|(after, _)| after.attributes.into()).map_err(|error| error.keyword)
}

#[test]
fn filters_match_by_precedence_and_case() {
    for (text, expected) in [
        (r#"USERNAME EQ "ann""#, true),
        (r#"externalId eq "ab1""#, false),
        (r#"urn:ietf:params:scim:schemas:core:2.0:User:name.familyName co "\"n""#, true),
        (r#"emails[type eq "work"].value eq "ann@b.example""#, false),
        (r#"emails[type eq "home" and value ew "b.example"]"#, true),
        (r#"emails co "@b.""#, true),
        (r#"active eq true or userName eq "x" and userName eq "y""#, true),
        (r#"(active eq true or userName eq "x") and userName eq "y""#, false),
        (r#"not (displayName pr) and displayName eq null and userName ne "bob""#, true),
        (r#"userName gt "a" and userName le "ann""#, true),
    ] {
        assert_eq!(parser::filter(&USER, text).expect(text).matches(&ann()), expected, "{text}");
    }
}

#[test]
fn invalid_and_excessive_filters_are_refused() {
    let nested = |depth: usize| format!("{}a pr{}", "(".repeat(depth), ")".repeat(depth));
    assert!(parser::filter(&USER, &nested(SCIM_FILTER_DEPTH)).is_ok());
    let long = format!("a eq \"{}\"", "x".repeat(SCIM_FILTER_OCTETS));
    for text in ["", "a", "a eq", "a eq b", "a eq \"", "a pr b", "(a pr", "a gt true", &nested(17), &long] {
        assert_eq!(parser::filter(&USER, text).expect_err(text).keyword, Some("invalidFilter"), "{text}");
    }
}

#[test]
fn equalities_use_indexes() {
    let lookups = |kind, text: &str| parser::filter(kind, text).expect(text).lookups(kind);
    let terms = Document::read(&USER, &ann()).expect("valid").terms();
    for text in [
        r#"userName eq "ANN""#,
        r#"active eq true and externalId eq "Ab1""#,
        r#"emails[type eq "work"].value eq "ann@a.example""#,
        r#"emails[type eq "work" and value eq "ann@a.example"]"#,
    ] {
        let found = lookups(&USER, text);
        assert!(matches!(found.as_deref(), Some([Lookup::Term(term)]) if terms.contains(term)), "{text}");
    }
    assert_eq!(lookups(&GROUP, r#"members[value eq "1"]"#), Some(vec![Lookup::Member("1".into())]));
    for text in [r#"userName eq "a" or active eq true"#, r#"emails.type eq "work""#, r#"userName ne "a""#] {
        assert_eq!(lookups(&USER, text), None, "{text}");
    }
}

#[test]
fn patch_changes_selected_values() {
    let add =
        json!({ "op": "Add", "path": "emails", "value": [{ "value": "x@a.example", "primary": "True" }] });
    let after = patched(json!([
        { "op": "Replace", "path": "emails[type eq \"other\"].Value", "value": "o@a.example" },
        { "op": "remove", "path": "emails[type eq \"home\"].value" },
        add,
        add,
        { "op": "replace", "value": { "name.givenName": "Anna", "active": "False", "nickName": "dropped" } },
    ]));
    let after = after.expect("valid");
    let emails = json!([
        { "type": "work", "value": "ann@a.example", "primary": false },
        { "type": "other", "value": "o@a.example" },
        { "value": "x@a.example", "primary": true },
    ]);
    assert_eq!(after["emails"], emails);
    assert_eq!(after["name"], json!({ "givenName": "Anna", "familyName": "O\"Neil" }));
    assert_eq!((&after["active"], &after["nickName"]), (&json!(false), &Value::Null));
}

#[test]
fn details_are_kept_unless_invalid() {
    let after = patched(json!([
        { "op": "add", "path": "phoneNumbers[type eq \"mobile\"].value", "value": "tel:+1-555-0101" },
        { "op": "add", "path": "phoneNumbers", "value": [{ "type": "fax", "value": "2" }, { "value": "3" }] },
        { "op": "add", "path": format!("{ENTERPRISE_EXTENSION}:department"), "value": "Sales" },
        { "op": "add", "path": format!("{ENTERPRISE_EXTENSION}:manager"), "value": "someone" },
        { "op": "replace", "value": { "title": "two\nlines", "active": false } },
    ]));
    let mut after = after.expect("valid");
    assert_eq!((&after["active"], &after["title"]), (&json!(false), &Value::Null));
    after["title"] = json!(7);
    let user = Document::read(&USER, &after).expect("valid");
    assert_eq!(
        [user.phone_number(&["mobile"]), user.phone_number(&["work", ""])],
        [Some("+1-555-0101"), Some("3")]
    );
    assert_eq!(user.part(ENTERPRISE_EXTENSION, "department"), Some("Sales"));
}

#[test]
fn invalid_operations_name_their_keyword() {
    for (operation, keyword) in [
        (json!({ "op": "move", "path": "active" }), "invalidSyntax"),
        (json!({ "op": "remove" }), "noTarget"),
        (json!({ "op": "remove", "path": "userName" }), "mutability"),
        (json!({ "op": "add", "path": "active", "value": "no" }), "invalidValue"),
        (json!({ "op": "add", "path": "emails[", "value": "x" }), "invalidPath"),
        (json!({ "op": "replace", "path": "emails[type sw \"x\"].value", "value": "x" }), "noTarget"),
    ] {
        assert_eq!(patched(json!([operation])), Err(Some(keyword)), "{operation}");
    }
}

#[test]
fn excessive_scim_attributes_are_refused() {
    let user = |count: usize, length: usize| {
        let emails = vec![json!({ "value": "x".repeat(length) }); count];
        Document::read(&USER, &json!({ "userName": "a", "emails": emails })).is_ok()
    };
    assert!(user(100, 100) && user(1, 512));
    assert!(!user(101, 1) && !user(1, 513) && !user(40, 512));
    let change = json!({ "op": "add", "path": "active", "value": true });
    assert!(patched(vec![change.clone(); SCIM_PATCH_CHANGES].into()).is_ok());
    assert!(patched(vec![change; SCIM_PATCH_CHANGES + 1].into()).is_err());
    assert!(Query::read(&USER, &json!({ "attributes": "a,".repeat(101) })).is_err());
}

#[test]
fn projection_keeps_named_parts() {
    let shown = |parameters: Value| Query::read(&USER, &parameters).expect("valid").project(ann());
    let named = shown(json!({ "attributes": "USERNAME,name.givenName,emails.display" }));
    assert_eq!(named, json!({ "userName": "Ann", "name": { "givenName": "Ann" } }));
    let rest = shown(json!({ "excludedAttributes": ["emails", "name.givenName", "active", "externalId"] }));
    assert_eq!(rest, json!({ "userName": "Ann", "name": { "familyName": "O\"Neil" } }));
}

/// Returns texts made of the words of filters.
fn words() -> impl Strategy<Value = String> {
    const WORDS: &[&str] = &[
        "emails",
        "name",
        "members",
        "userName",
        ".value",
        ".",
        ":",
        "[",
        "]",
        "(",
        ")",
        " ",
        " eq ",
        " pr",
        " and ",
        " or ",
        "not",
        "\"",
        "\"ann\"",
        "\\",
        "true",
        "null",
        "é",
        "[type eq \"work\"]",
        "userName eq \"Ann\"",
    ];
    proptest::collection::vec(proptest::sample::select(WORDS), 0..8).prop_map(|words| words.concat())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(4096))]

    #[test]
    fn index_finds_every_match(text in words()) {
        if let Ok(filter) = parser::filter(&USER, &text) && filter.matches(&ann()) && let Some(found) = filter.lookups(&USER) {
            let terms = Document::read(&USER, &ann()).expect("valid").terms();
            prop_assert!(terms.into_iter().any(|term| found.contains(&Lookup::Term(term))));
        }
    }

    #[test]
    fn any_patch_leaves_valid_resource(path in words(), action in 0..3_usize, value in 0..4_usize) {
        let values = [json!("x"), json!({ "value": "x" }), json!([{ "primary": true }]), Value::Null];
        let action = ["add", "replace", "remove"][action];
        if let Ok(after) = patched(json!([{ "op": action, "path": path, "value": values[value] }])) {
            let read = Document::read(&USER, &after).expect("valid");
            prop_assert_eq!(Value::from(read.attributes), after);
        }
    }
}
