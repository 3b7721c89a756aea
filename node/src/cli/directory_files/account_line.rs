//! One account in an import file, and the parsing of its address and password fields.

use sterna_storage::types::{DomainName, Secret};

use crate::http::types::{ImportedAccountView, TypedAddress};

/// An account in an import file.
pub(in crate::cli) struct AccountLine {
    pub(in crate::cli) number: u64,
    /// The account, or why its line is invalid.
    pub(in crate::cli) account: Result<ImportedAccountView, String>,
    /// The account's password, if the file contains it in plain text instead of a hash.
    pub(in crate::cli) password: Option<Secret<String>>,
}

/// Interprets a password field, and returns `(hash, password)`. A text that begins with `{` or `$` is a hash,
/// unless its scheme is `{PLAIN}`, `{CLEARTEXT}` or `{CLEAR}`. An empty field, `*`, `!` and `x` mean no
/// password. Any other text is the password itself.
pub(super) fn split_password(text: &str) -> (Option<String>, Option<Secret<String>>) {
    let plain = ["{PLAIN}", "{CLEARTEXT}", "{CLEAR}"].iter().find_map(|scheme| {
        text.get(..scheme.len())
            .filter(|start| start.eq_ignore_ascii_case(scheme))
            .map(|_| &text[scheme.len()..])
    });
    match plain {
        Some(plain) => (None, Some(Secret::new(plain.to_owned()))),
        None if ["", "*", "!", "x"].contains(&text) => (None, None),
        None if text.starts_with(['{', '$']) => (Some(text.to_owned()), None),
        None => (None, Some(Secret::new(text.to_owned()))),
    }
}

/// Parses an address. If `text` is a login name without a domain, appends `domain` first.
pub(super) fn complete(text: &str, domain: Option<&DomainName>) -> Result<TypedAddress, String> {
    let whole = match domain {
        Some(domain) if !text.contains('@') => format!("{text}@{domain}"),
        _ => text.to_owned(),
    };
    whole.parse().map_err(|error: String| match text.contains('@') {
        true => error,
        false => format!("{error}; use --domain for names without a domain"),
    })
}
