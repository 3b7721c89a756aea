//! Fills in the placeholders `{address}`, `{local}` and `{domain}` in configured names, filters and queries.
//! They stand for an account's address and its two parts.

use sterna_storage_types::Address;

/// Replaces each placeholder with the result of calling `replace` on the placeholder's value. Inserted text
/// is not searched for further placeholders.
pub(super) fn fill_in<T: AsRef<str>>(
    text: &str,
    address: &Address,
    mut replace: impl FnMut(String) -> T,
) -> String {
    let values = [
        ("{address}", address.to_string()),
        ("{local}", address.local_part().to_owned()),
        ("{domain}", address.domain().to_string()),
    ];
    let mut filled = String::with_capacity(text.len() + 64);
    let mut rest = text;
    while let Some(start) = rest.find('{') {
        let (before, after) = rest.split_at(start);
        filled.push_str(before);
        match values.iter().find(|(name, _)| after.starts_with(name)) {
            Some((name, value)) => {
                filled.push_str(replace(value.clone()).as_ref());
                rest = &after[name.len()..];
            }
            None => {
                filled.push('{');
                rest = &after[1..];
            }
        }
    }
    filled + rest
}
