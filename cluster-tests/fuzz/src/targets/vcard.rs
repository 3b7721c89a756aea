//! A file of vCards, or a JSContact Card.

use sterna_gateway_contacts::{Card, Field, Retrieval, Version, file, memory_octets};

use crate::memory::bounded;

/// Memory that does not depend on the input, in octets.
const FIXED_OCTETS: usize = 4 << 20;

/// Panics if an input violates an invariant.
pub fn check(input: &[u8]) {
    bounded(FIXED_OCTETS + 8 * memory_octets(input), || {
        for card in file::split(&file::decode(input)).flatten() {
            assert!(card.version().is_some() && card.uid().is_some(), "an imported card is complete");
            stored(card.to_string().as_bytes());
        }
        stored(input);
        if let Ok(json) = serde_json::from_slice(input)
            && let Ok(card) = Card::from_json("1", &json)
        {
            assert_eq!(
                Card::parse(card.to_string().as_bytes()).expect("one card").uid().as_deref(),
                Some("1")
            );
        }
    });
}

fn stored(octets: &[u8]) {
    let Ok(card) = Card::parse(octets) else { return };
    card.searchable_text(Field::Any);
    for version in [Version::V3, Version::V4] {
        let retrieval = Retrieval { version, properties: Vec::new() };
        assert!(
            card.version() != Some(version) || retrieval.octets(octets) == octets,
            "the card is unchanged"
        );
        let text = retrieval.text(octets);
        assert!(!text.contains(|c: char| c < ' ' && !"\t\r\n".contains(c)), "the text is valid in XML");
        assert_eq!(Card::parse(text.as_bytes()).expect("one card").version(), Some(version));
    }
    let mut json = card.to_json();
    json.insert("keywords".to_owned(), serde_json::json!({"new": true}));
    if let Ok(updated) = card.clone().with_json(&json) {
        assert_eq!(updated.uid(), card.uid());
        assert_eq!(updated.version(), Some(card.version().unwrap_or_default()));
    }
}
