//! Lists without a header: an address on each line, Postfix's `vmailbox` (`address path/`), and
//! docker-mailserver's `postfix-accounts.cf` (`address|hash`).

use sterna_storage_types::DomainName;

use super::account_line::{Fields, FileAccount, complete, split_name};
use super::password::{self, Expected};

/// Returns whether a list can begin with this line.
pub(super) fn is_list(line: &str) -> bool {
    split(line).is_some_and(|(address, _)| address.contains('@'))
}

/// Returns the address, which may have a name, and the hash.
fn split(line: &str) -> Option<(&str, &str)> {
    let (address, hash) = match (line.split_once('|'), line.split_once([' ', '\t'])) {
        (Some((address, rest)), _) if rest.starts_with(['{', '$']) => (address, rest.split('|').next()?),
        (_, Some((address, rest))) if rest.trim() == "OK" || rest.ends_with('/') => (address, ""),
        _ => (line.trim_end_matches([',', ';']).trim_matches('"'), ""),
    };
    (!split_name(address).1.contains([' ', '\t', ',', ';', ':', '|'])).then_some((address, hash))
}

pub(super) fn of_line(line: &str, domain: Option<&DomainName>) -> Result<FileAccount, String> {
    let (address, hash) = split(line).ok_or("expected one address, or address|hash")?;
    let (name, address) = split_name(address);
    Fields {
        name,
        password: password::parse(hash, Expected::Hash)?,
        ..Fields::at(complete(address, domain)?)
    }
    .into_account()
}
