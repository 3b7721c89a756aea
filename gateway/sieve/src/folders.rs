//! Finds the folder that a script refers to. Scripts from other servers may use names such as `INBOX.Work`,
//! or modified UTF-7.

use sterna_gateway_message::charset;

use super::facts::Folder;
use super::meter::{Exceeded, Meter};

/// Returns the existing folder with this name. If there is none, tries variants of the name: decoded from
/// modified UTF-7 (RFC 3501 §5.1.3), with `.` as the separator, and without the prefix `INBOX`.
pub(super) fn find<'f>(folders: &'f [Folder], wanted: &str) -> Option<&'f Folder> {
    let decoded = decode_utf7(wanted);
    let mut names = vec![wanted.to_owned(), decoded.clone(), decoded.replace('.', "/")];
    for position in 0..names.len() {
        if let Some((_, rest)) = split_inbox(&names[position]) {
            names.push(rest.to_owned());
        }
    }
    names
        .iter()
        .map(|name| canonical(name))
        .find_map(|name| folders.iter().find(|folder| folder.name == name))
}

/// Charges a call of [`find`] or [`new_name`].
pub(super) fn charge(folders: &[Folder], wanted: &str, meter: &Meter) -> Result<(), Exceeded> {
    meter.work(256 + 8 * wanted.len() + 4 * folders.len())?;
    meter.scratch(1024 + 16 * wanted.len())
}

/// Returns the name to use when the script's folder does not exist and has to be created.
pub(super) fn new_name(wanted: &str) -> String {
    let decoded = decode_utf7(wanted);
    let is_dotted =
        !decoded.contains('/') && decoded.get(..6).is_some_and(|start| start.eq_ignore_ascii_case("inbox."));
    canonical(&if is_dotted { decoded.replace('.', "/") } else { decoded })
}

/// Converts a leading INBOX to upper case. It is the only case-insensitive name (RFC 9051 §5.1).
fn canonical(name: &str) -> String {
    match split_inbox(name) {
        Some((_, rest)) => format!("INBOX/{rest}"),
        None if name.eq_ignore_ascii_case("INBOX") => "INBOX".into(),
        None => name.into(),
    }
}

fn split_inbox(name: &str) -> Option<(&str, &str)> {
    name.split_once('/').filter(|(first, _)| first.eq_ignore_ascii_case("INBOX"))
}

fn decode_utf7(name: &str) -> String {
    if !name.contains('&') || !name.is_ascii() {
        return name.into();
    }
    let mut plain = String::new();
    let mut rest = name;
    while let Some((before, after)) = rest.split_once('&') {
        plain.push_str(before);
        let Some((encoded, after)) = after.split_once('-') else { return name.into() };
        match encoded {
            "" => plain.push('&'),
            _ => plain
                .push_str(&charset::decode(b"utf-7", format!("+{}-", encoded.replace(',', "/")).as_bytes())),
        }
        rest = after;
    }
    plain + rest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn folders_are_found_by_names_of_other_servers() {
        let names = ["INBOX", "INBOX/Work", "Trips/Öl", "Lists", "a.b"];
        let folders = names.map(|name| Folder { name: name.into(), special_use: None, id: String::new() });
        let found = |wanted: &str| find(&folders, wanted).map(|folder| folder.name.as_str());
        assert_eq!(found("inbox"), Some("INBOX"));
        assert_eq!(found("INBOX.Work"), Some("INBOX/Work"));
        assert_eq!(found("Inbox/Work"), Some("INBOX/Work"));
        assert_eq!(found("Trips/&ANY-l"), Some("Trips/Öl"));
        assert_eq!(found("INBOX.Trips.&ANY-l"), Some("Trips/Öl"));
        assert_eq!(found("INBOX/Lists"), Some("Lists"));
        assert_eq!(found("a.b"), Some("a.b"));
        assert_eq!(found("lists"), None);
        assert_eq!(found("Trips/&ANY"), None);
    }

    #[test]
    fn new_folders_get_names_of_this_server() {
        assert_eq!(new_name("INBOX.Lists.2026"), "INBOX/Lists/2026");
        assert_eq!(new_name("Lists.2026"), "Lists.2026");
        assert_eq!(new_name("R&-D/&ANY-l"), "R&D/Öl");
    }
}
