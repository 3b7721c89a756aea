//! Converts a property between vCard 2.1, 3.0 (RFC 2426) and 4.0 (RFC 6350 Appendix A). What the other version
//! lacks stays in the card, so that a client which writes the card back loses nothing.

use sterna_gateway_calendar::content::{Property, split, unescape};

use crate::dates;

/// A version of vCard that is served.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Version {
    /// RFC 2426. Every client reads it, and macOS reads no other.
    #[default]
    V3,
    /// RFC 6350.
    V4,
}

impl Version {
    /// Reads `3.0` or `4.0`.
    pub fn named(name: &str) -> Option<Self> {
        [Self::V3, Self::V4].into_iter().find(|version| version.name() == name)
    }

    /// Returns the value of `VERSION`.
    pub fn name(self) -> &'static str {
        match self {
            Self::V3 => "3.0",
            Self::V4 => "4.0",
        }
    }
}

/// Apple's names for `KIND` and `MEMBER` in vCard 3.0, which other clients have adopted.
pub(crate) const KIND_3: &str = "X-ADDRESSBOOKSERVER-KIND";
pub(crate) const MEMBER_3: &str = "X-ADDRESSBOOKSERVER-MEMBER";
/// What stands before a UID in the URI of a member.
pub(crate) const UUID_PREFIX: &str = "urn:uuid:";
/// Keeps a `PREF` other than 1 in vCard 3.0, which can only mark the first choice.
const RANK_3: &str = "X-PREF";

/// Converts a property of a card in the version `from` to the version `to`. `None` stands for 2.1.
pub(crate) fn convert(property: &mut Property, from: Option<Version>, to: Version) {
    name_bare_parameters(property);
    if from.is_none() {
        from_version_2(property);
    }
    match to {
        Version::V3 => to_version_3(property),
        Version::V4 => to_version_4(property),
    }
}

/// Returns the values of `TYPE`, also those of a list in quotation marks.
pub(crate) fn types(property: &Property) -> impl Iterator<Item = &str> {
    /// A longer list stays one value, because the limit on the items of a card does not count its parts.
    const MOST_COMMAS: usize = 32;
    let commas: usize = property.parameter_values("TYPE").map(|list| list.matches(',').count()).sum();
    let parts = if commas <= MOST_COMMAS { usize::MAX } else { 1 };
    property.parameter_values("TYPE").flat_map(move |list| list.splitn(parts, ',')).map(str::trim)
}

/// Removes the values of `TYPE` that `is_taken` accepts, and returns the first of them.
fn take_type(property: &mut Property, is_taken: impl Fn(&str) -> bool) -> Option<String> {
    let (taken, kept): (Vec<_>, Vec<_>) = types(property).map(str::to_owned).partition(|one| is_taken(one));
    property.set_parameter_values("TYPE", kept);
    taken.into_iter().next()
}

fn add_type(property: &mut Property, value: &str) {
    let values = types(property).chain([value]).map(str::to_owned).collect();
    property.set_parameter_values("TYPE", values);
}

/// Turns `TEL;HOME` into `TEL;TYPE=HOME`. Some programs write the first form in 3.0 too.
fn name_bare_parameters(property: &mut Property) {
    property.parameters.retain(|parameter| !["7BIT", "8BIT"].contains(&parameter.name.as_str()));
    for parameter in property.parameters.iter_mut().filter(|parameter| parameter.values.is_empty()) {
        let name = match parameter.name.as_str() {
            "BASE64" => "ENCODING",
            "URL" => "VALUE",
            _ => "TYPE",
        };
        parameter.values.push(std::mem::replace(&mut parameter.name, name.to_owned()));
    }
}

fn from_version_2(property: &mut Property) {
    if property.has_parameter("VALUE", "URL") {
        property.set_parameter("VALUE", "uri");
    }
    if property.has_parameter("ENCODING", "8BIT") || property.has_parameter("ENCODING", "7BIT") {
        property.remove_parameter("ENCODING");
    }
    // In 2.1 a comma is an ordinary character.
    if ["FN", "N", "ADR", "LABEL", "ORG", "TITLE", "ROLE", "NOTE"].contains(&property.name.as_str()) {
        property.value = split(&property.value, ',').flat_map(|part| ["\\,", part]).skip(1).collect();
    }
}

fn to_version_4(property: &mut Property) {
    let is_preferred = take_type(property, |one| one.eq_ignore_ascii_case("pref")).is_some();
    let rank = is_preferred.then_some("1").or(property.parameter(RANK_3)).map(str::to_owned);
    property.remove_parameter(RANK_3);
    if let Some(rank) = rank {
        property.set_parameter("PREF", rank);
    }
    match property.name.as_str() {
        KIND_3 => property.name = "KIND".to_owned(),
        MEMBER_3 => property.name = "MEMBER".to_owned(),
        "EMAIL" => drop(take_type(property, |one| one.eq_ignore_ascii_case("internet"))),
        "BDAY" | "ANNIVERSARY" | "DEATHDATE" | "REV" => dates::to_version_4(property),
        "PHOTO" | "LOGO" | "SOUND" | "KEY" => file_to_version_4(property),
        "GEO" if !property.value.contains(':') => {
            property.value = format!("geo:{}", property.text().replace(';', ","));
        }
        _ => {}
    }
}

fn to_version_3(property: &mut Property) {
    // Apple's programs do not read a list in quotation marks.
    take_type(property, str::is_empty);
    match property.parameter("PREF").map(str::to_owned) {
        Some(rank) if rank == "1" => add_type(property, "pref"),
        Some(rank) => property.set_parameter(RANK_3, rank),
        None => {}
    }
    property.remove_parameter("PREF");
    match property.name.as_str() {
        "KIND" if property.value.trim().eq_ignore_ascii_case("group") => property.name = KIND_3.to_owned(),
        "MEMBER" => {
            property.name = MEMBER_3.to_owned();
            if !property.value.contains(':') {
                property.value.insert_str(0, UUID_PREFIX);
            }
        }
        "BDAY" | "ANNIVERSARY" | "DEATHDATE" | "REV" => dates::to_version_3(property),
        "PHOTO" | "LOGO" | "SOUND" | "KEY" => file_to_version_3(property),
        "TEL" => {
            property.remove_parameter("VALUE");
            if let Some(number) = property.text().strip_prefix("tel:") {
                property.set_text(number);
            }
        }
        "GEO" => {
            if let Some(uri) = property.text().strip_prefix("geo:") {
                property.value = uri.split([',', ';']).take(2).collect::<Vec<_>>().join(";");
            }
        }
        _ => {}
    }
}

fn is_base64(property: &Property) -> bool {
    property.has_parameter("ENCODING", "b") || property.has_parameter("ENCODING", "BASE64")
}

/// Returns the type of media that a property has, unless it names another.
fn usual_type(property: &Property) -> &'static str {
    match property.name.as_str() {
        "SOUND" => "audio/",
        "KEY" => "application/",
        _ => "image/",
    }
}

fn file_to_version_4(property: &mut Property) {
    let is_format = |one: &str| !one.eq_ignore_ascii_case("home") && !one.eq_ignore_ascii_case("work");
    let media_type = take_type(property, is_format).map(|format| match format.to_ascii_lowercase() {
        whole if whole.contains('/') => whole,
        format if format == "jpg" => "image/jpeg".to_owned(),
        format if format == "pgp" => "application/pgp-keys".to_owned(),
        format => format!("{}{format}", usual_type(property)),
    });
    if !property.has_parameter("VALUE", "text") {
        property.remove_parameter("VALUE");
    }
    if is_base64(property) {
        property.remove_parameter("ENCODING");
        property.value.retain(|character| !character.is_whitespace());
        let media_type = media_type.as_deref().unwrap_or(match property.value.get(..4) {
            Some("/9j/") => "image/jpeg",
            Some("iVBO") => "image/png",
            Some("R0lG") => "image/gif",
            _ => "application/octet-stream",
        });
        // Some programs declare base64, and write a whole URI.
        if !property.value.starts_with("data:") {
            property.value.insert_str(0, &format!("data:{media_type};base64,"));
        }
    } else if let Some(media_type) = media_type {
        property.set_parameter("MEDIATYPE", media_type);
    }
}

fn file_to_version_3(property: &mut Property) {
    let mut media_type = property.parameter("MEDIATYPE").map(str::to_owned);
    property.remove_parameter("MEDIATYPE");
    // Some programs escape the separators of the URI.
    let uri = unescape(&property.value);
    if let Some((named, data)) = uri.strip_prefix("data:").and_then(|rest| rest.split_once(";base64,")) {
        media_type =
            named.split(';').next().filter(|name| !name.is_empty()).map(str::to_owned).or(media_type);
        property.value = data.to_owned();
        property.set_parameter("ENCODING", "b");
    }
    if is_base64(property) {
        property.set_parameter("ENCODING", "b");
        property.remove_parameter("VALUE");
        property.value.retain(|character| !character.is_whitespace());
    } else if !property.has_parameter("VALUE", "text") {
        property.set_parameter("VALUE", "uri");
    }
    if let Some(media_type) = media_type {
        let format = media_type.strip_prefix(usual_type(property)).map(str::to_ascii_uppercase);
        add_type(property, &format.unwrap_or(media_type));
    }
}
