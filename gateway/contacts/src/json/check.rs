//! Decides what may reach the library. It drops values of a wrong type in silence, needs quadratic time for the
//! members of an object, and follows JSON pointers by recursion.

use serde_json::{Map, Value};
use sterna_gateway_calendar::content::{Component, Property};

/// Maximum lines, parameters and list items of a card that is converted, and maximum values of its JSON. The
/// members of a group do not count.
///
/// Past the limit: JMAP shows only the name and members of a card with more lines, parameters and list items,
/// and refuses its update with `tooLarge`.
/// Test: `card_beyond_limit_shows_its_name`.
pub const CARD_JSON_ITEMS: usize = 4_000;
/// Longest name of a member in JSON, and longest JSON pointer, in octets.
const KEY_OCTETS: usize = 255;
/// Maximum levels of JSON, and of a JSON pointer.
const LEVELS: usize = 16;
/// Maximum octets that the library may copy, because it repeats a name or an address for each of its items.
const COPIED_OCTETS: usize = 1 << 20;

/// The properties of a Card that are texts (RFC 9553 §2).
const TEXTS: [&str; 8] = ["@type", "version", "uid", "kind", "language", "prodId", "created", "updated"];
/// The properties that map ids to objects, each with the member that such an object must have as a text.
const MAPS: [(&str, Option<&str>); 19] = [
    ("addresses", None),
    ("anniversaries", Some("kind")),
    ("calendars", Some("uri")),
    ("cryptoKeys", Some("uri")),
    ("directories", Some("uri")),
    ("emails", Some("address")),
    ("links", Some("uri")),
    ("localizations", None),
    ("media", Some("uri")),
    ("nicknames", Some("name")),
    ("notes", Some("note")),
    ("onlineServices", None),
    ("organizations", None),
    ("personalInfo", Some("value")),
    ("phones", Some("number")),
    ("preferredLanguages", Some("language")),
    ("relatedTo", None),
    ("schedulingAddresses", Some("uri")),
    ("titles", Some("name")),
];

/// Why JSON does not become a card. The texts are fit for users.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// This property of the Card has a value that JSContact does not allow.
    #[error("the value of {0} is not valid")]
    Invalid(String),
    /// See [`CARD_JSON_ITEMS`].
    #[error("the card has too many values")]
    TooLarge,
    /// The library has failed.
    #[error("the card cannot be converted between JSContact and vCard")]
    Unconvertible,
}

/// Returns whether a text is an Id (RFC 9553 §1.4.1).
pub(super) fn is_id(text: &str) -> bool {
    let is_allowed = |octet: u8| octet.is_ascii_alphanumeric() || matches!(octet, b'-' | b'_');
    (1..=KEY_OCTETS).contains(&text.len()) && text.bytes().all(is_allowed)
}

fn is_short(pointer: &str) -> bool {
    pointer.len() <= KEY_OCTETS && pointer.matches('/').count() < LEVELS
}

/// Checks the lines of a card.
pub(super) fn lines(tree: &Component) -> Result<(), Error> {
    let mut items = 0;
    let mut copied_octets = 0usize;
    for property in &tree.properties {
        let texts = || {
            let values = property.parameters.iter().flat_map(|one| one.values.iter().chain([&one.name]));
            values.chain(&property.group).chain((!property.is("NOTE")).then_some(&property.value))
        };
        let own: usize = 1 + texts().map(|text| 1 + text.matches([',', ';']).count()).sum::<usize>();
        items += own;
        if is_repeated(property) {
            copied_octets = copied_octets.saturating_add(own.saturating_mul(texts().map(String::len).sum()));
        }
        if items > CARD_JSON_ITEMS
            || copied_octets > COPIED_OCTETS
            || !property.parameter_values("JSPTR").all(is_short)
        {
            return Err(Error::TooLarge);
        }
    }
    Ok(())
}

fn is_repeated(property: &Property) -> bool {
    property.is("NICKNAME") || property.parameter("JSCOMPS").is_some()
}

/// Checks the size of a Card without its `members`.
pub(super) fn size(card: &Map<String, Value>) -> Result<(), Error> {
    let mut items_left = CARD_JSON_ITEMS;
    let mut counted = card.iter().filter(|(name, _)| *name != "members");
    let fits = counted.all(|(name, value)| is_short(name) && fits(value, LEVELS, &mut items_left));
    if fits { Ok(()) } else { Err(Error::TooLarge) }
}

fn fits(value: &Value, levels_left: usize, items_left: &mut usize) -> bool {
    if levels_left == 0 || *items_left == 0 {
        return false;
    }
    *items_left -= 1;
    let mut inner = |value| fits(value, levels_left - 1, items_left);
    match value {
        Value::Array(items) => items.iter().all(inner),
        Value::Object(object) => object.iter().all(|(name, value)| is_short(name) && inner(value)),
        _ => true,
    }
}

/// Checks the type of a property of a Card. Unknown properties are kept (RFC 9553 §1.7.4).
pub(super) fn property(name: &str, value: &Value) -> Result<(), Error> {
    let is_valid = match (name, MAPS.iter().find(|(map, _)| *map == name)) {
        ("@type", _) => value == "Card",
        ("created" | "updated", _) => {
            value.as_str().and_then(sterna_gateway_message::rfc3339::parse).is_some()
        }
        ("keywords" | "members", _) => {
            value.as_object().is_some_and(|set| set.iter().all(|(key, one)| !key.is_empty() && one == true))
        }
        ("name" | "speakToAs", _) => value.is_object(),
        // The library's own property, with which a client could write any line.
        ("vCard", _) => false,
        (_, Some((_, required))) => value.as_object().is_some_and(|map| {
            map.iter().all(|(id, entry)| {
                (is_id(id) || name == "relatedTo")
                    && entry.is_object()
                    && required.is_none_or(|member| entry[member].is_string())
            })
        }),
        _ => !TEXTS.contains(&name) || value.is_string(),
    };
    if is_valid { Ok(()) } else { Err(Error::Invalid(name.to_owned())) }
}
