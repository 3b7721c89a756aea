//! Finds out what a script's header changes mean for a redirected copy.

use sterna_gateway_message::authors::authors;
use sterna_gateway_message::header;
use sterna_storage_types::Address;

/// The fields that say who has sent a message.
const AUTHOR_FIELDS: [&str; 4] = ["From", "Sender", "Resent-From", "Resent-Sender"];
/// Number of names in DKIM signatures that are compared. With more, a signature counts as broken.
const SIGNED_NAMES: usize = 500;

/// Returns the addresses in those author fields that have changed. The account must be allowed to send as
/// each. Returns `None` if such a field is repeated or has not exactly one address, or if From is gone.
pub(super) fn new_authors(before: &[u8], after: &[u8]) -> Option<Vec<Address>> {
    if header::exceeds_limits(before) || header::exceeds_limits(after) {
        return None;
    }
    let mut new = Vec::new();
    for name in AUTHOR_FIELDS {
        let fields = header::filter(after, &[name], false);
        let count = header::fields(&fields).count();
        if fields == header::filter(before, &[name], false) || (count == 0 && name != "From") {
            continue;
        }
        let found = authors(&fields);
        let mut mailboxes = found.from.iter().chain(&found.sender).chain(&found.resent);
        let first = mailboxes.next()?.to_address()?;
        if count > 1 || mailboxes.any(|other| other.to_address().as_ref() != Some(&first)) {
            return None;
        }
        new.push(first);
    }
    Some(new)
}

/// Returns whether From is as before, and a field is gone that names who has sent the message for that author.
pub(super) fn hides_sender(before: &[u8], after: &[u8]) -> bool {
    let has = |section: &[u8], name: &str| header::fields(section).any(|field| field.is(name));
    header::filter(before, &["From"], false) == header::filter(after, &["From"], false)
        && AUTHOR_FIELDS.into_iter().any(|name| has(before, name) && !has(after, name))
}

/// Returns whether a field that a DKIM signature covers has changed.
pub(super) fn breaks_signature(before: &[u8], after: &[u8]) -> bool {
    let signatures = header::fields(before).filter(|field| field.is("DKIM-Signature"));
    let tags = signatures.flat_map(|field| field.value.split(|octet| *octet == b';'));
    let lists = tags.filter_map(|tag| tag.trim_ascii().strip_prefix(b"h")?.trim_ascii().strip_prefix(b"="));
    let names = lists.flat_map(|list| list.split(|octet| *octet == b':')).map(<[u8]>::trim_ascii);
    let names: Vec<&[u8]> = names.chain([&b"DKIM-Signature"[..]]).take(SIGNED_NAMES).collect();
    names.len() == SIGNED_NAMES
        || header::filter(before, &names, false) != header::filter(after, &names, false)
}
