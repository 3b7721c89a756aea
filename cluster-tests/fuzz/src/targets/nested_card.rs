//! Decisions from which a nested card and a change of its JSON are built.

use serde_json::{Map, Value};
use sterna_gateway_contacts::{Card, Retrieval, Version, added_octets, json, memory_octets};

use crate::memory::bounded;
use crate::nested::{Builder, Words, assert_shallow, on_small_stack};

/// Memory that no reservation covers, in octets.
const FIXED_OCTETS: usize = 64 << 10;

const WORDS: Words = Words {
    lines: "FN N ADR NICKNAME NOTE ORG ROLE a.EMAIL a.TEL a.X-ABLABEL CATEGORIES RELATED MEMBER PHOTO BDAY BIRTHPLACE \
            REV TZ GEO LANGUAGE JSPROP X-A",
    parameters: "TYPE JSCOMPS JSPTR PROP-ID ALTID LANGUAGE LABEL SORT-AS ENCODING VALUE PREF CREATED X-A",
    members: "a a:b name name/components name/defaultSeparator notes/a/a vCard convertedProperties localizations \
              defaultSeparator full label",
    values: "a a# a;b,c;d ;0;1,1 s,-;0 b de data:;base64,YWJj 20270102T090000Z -0500 text given separator ",
};

const SAMPLE: &str = r#"{
    "name": {"components": [{"kind": "surname2", "value": "a"}], "defaultSeparator": " ", "isOrdered": true},
    "addresses": {"a": {"components": [{"kind": "number", "value": "a"}], "full": "a", "isOrdered": true}},
    "localizations": {"de": {"name/components": [{"kind": "given", "value": "a"}], "notes/a": {"note": "a"}}},
    "emails": {"a": {"address": "a", "label": "a", "contexts": {"work": true}}},
    "relatedTo": {"a": {"relation": {"friend": true}}}, "nicknames": {"a": {"name": "a"}},
    "organizations": {"a": {"units": [{"name": "a"}]}}, "media": {"a": {"kind": "photo", "uri": "a:b"}},
    "keywords": {"a": true}, "members": {"a": true}, "a:b": {"a": [1]}
}"#;

/// Panics if an input violates an invariant.
pub fn check(input: &[u8]) {
    let mut builder = Builder::new(input, &WORDS);
    let patch = builder.property(SAMPLE);
    let version = builder.word("4.0 3.0 2.1");
    let text = format!("BEGIN:VCARD\nUID:a\nVERSION:{version}\n{}END:VCARD\n", builder.lines());
    on_small_stack(|| convert(text.as_bytes(), patch));
}

/// Each step has the memory that the server reserves for it, or less.
pub(crate) fn convert(stored: &[u8], patch: Map<String, Value>) {
    let text_octets = memory_octets(stored) + added_octets(stored) + 4 * stored.len();
    for version in [Version::V3, Version::V4] {
        let retrieval = Retrieval { version, properties: Vec::new() };
        bounded(FIXED_OCTETS + text_octets, || retrieval.text(stored).len());
    }
    let Ok(card) = Card::parse(stored) else { return };
    bounded(FIXED_OCTETS + card.brief_json_octets(), || card.to_brief_json());
    let mut shown = bounded(FIXED_OCTETS + card.json_octets(), || card.to_json());
    assert_shallow(&shown);
    assert_eq!(shown["uid"], "a");

    shown.extend(patch);
    let Ok(given_octets) = json::given_octets(&shown) else { return };
    if let Ok(updated) =
        bounded(FIXED_OCTETS + 2 * card.json_octets() + given_octets, || card.with_json(&shown))
    {
        assert_shallow(&bounded(FIXED_OCTETS + updated.json_octets(), || updated.to_json()));
    }
}
