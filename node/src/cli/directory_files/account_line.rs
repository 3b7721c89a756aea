//! One account in an import file. Every format gathers its [`Fields`], so that the same rules apply to all.

use sterna_node_api::{ImportedAccountView, TypedAddress};
use sterna_storage_types::{DomainName, Secret};

use super::password::{Password, PasswordField};
use super::quota;
use super::words::value;

/// A line, or an entry of several lines, in an import file.
pub(in crate::cli) struct AccountLine {
    pub(in crate::cli) number: u64,
    /// The account, or why its line is invalid.
    pub(in crate::cli) account: Result<FileAccount, String>,
}

/// A valid account in an import file.
pub(in crate::cli) struct FileAccount {
    pub(in crate::cli) view: ImportedAccountView,
    /// The account's password, if the file contains it in plain text instead of a hash.
    pub(in crate::cli) password: Option<Secret<String>>,
    /// Whether the file has a mask or another placeholder instead of a password.
    pub(in crate::cli) has_placeholder: bool,
}

/// What a file says about an account.
pub(super) struct Fields<'a> {
    pub(super) address: TypedAddress,
    pub(super) name: &'a str,
    pub(super) password: PasswordField,
    pub(super) quota_octets: Option<u64>,
    pub(super) forward: Vec<TypedAddress>,
    pub(super) enabled: bool,
}

impl Fields<'_> {
    pub(super) fn into_account(self) -> Result<FileAccount, String> {
        let Self {
            address,
            name,
            password: PasswordField { password, is_locked },
            quota_octets,
            forward,
            enabled,
        } = self;
        quota_octets.map(quota::check).transpose()?;
        let has_placeholder = matches!(password, Password::Placeholder);
        let (password_hash, password) = match password {
            Password::Absent | Password::Placeholder => (None, None),
            Password::Hash(hash) => (Some(hash), None),
            Password::Plain(password) => (None, Some(password)),
        };
        let name = value(name).to_owned();
        let enabled = enabled && !is_locked;
        let view = ImportedAccountView { address, name, password_hash, quota_octets, forward, enabled };
        Ok(FileAccount { view, password, has_placeholder })
    }
}

/// Parses an address. If `text` is a login name without a domain, appends `domain` first.
pub(super) fn complete(text: &str, domain: Option<&DomainName>) -> Result<TypedAddress, String> {
    if value(text).is_empty() {
        return Err("the address is missing".to_owned());
    }
    if text.starts_with('#') {
        return Err("the address begins with #: remove the line if it is a comment".to_owned());
    }
    let whole = match domain {
        Some(domain) if !text.contains('@') => format!("{text}@{domain}"),
        _ => text.to_owned(),
    };
    whole.parse().map_err(|error: String| match text.contains('@') {
        true => error,
        false => format!("{error}: use --domain for names without a domain"),
    })
}

/// Parses addresses that are separated by commas, semicolons or spaces.
pub(super) fn addresses(text: &str) -> Result<Vec<TypedAddress>, String> {
    let parts = value(text).split([',', ';', ' ', '\t']).filter(|part| !part.is_empty());
    parts.map(str::parse).collect()
}
