//! Addresses as users or their programs enter them.

use std::cmp::Ordering;
use std::fmt;
use std::ops::Deref;
use std::str::FromStr;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sterna_gateway_smtp::codec::SmtpAddress;
use sterna_storage_types::Address;

use super::text_schemas::AddressText;

/// An address in the form of RFC 5321 §4.1.2, which requires quotes around a local part with unusual
/// characters. Without this rule, the list `ann@a.example,bob@a.example` would be accepted as one address
/// with a comma in its local part.
///
/// Two addresses are equal if the directory treats them as the same address.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(try_from = "String", into = "String")]
#[schemars(with = "AddressText")]
pub struct TypedAddress(Address);

impl TypedAddress {
    /// Returns the address.
    pub fn into_inner(self) -> Address {
        self.0
    }
}

/// Unwraps each [`TypedAddress`] of a list.
pub fn into_addresses(typed: Vec<TypedAddress>) -> Vec<Address> {
    typed.into_iter().map(TypedAddress::into_inner).collect()
}

/// Returns a domain name or an address with U-labels in place of its A-labels (RFC 5890 §2.3.2.1).
pub fn unicode_name(text: &str) -> String {
    let (local_part, domain) = text.split_at(text.rfind('@').map_or(0, |at| at + 1));
    match domain.contains("xn--").then(|| idna::domain_to_unicode(domain)) {
        Some((name, Ok(()))) => format!("{local_part}{name}"),
        _ => text.to_owned(),
    }
}

impl FromStr for TypedAddress {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let plain = text.parse::<Address>().map_err(|error| format!("{text:?}: {error}"))?;
        let parsed = text.parse::<SmtpAddress>().ok().and_then(|address| address.address());
        parsed.map(Self).ok_or_else(|| match plain.local_part().contains('@') {
            true => format!("{text:?} is more than one address"),
            false => format!("{text:?} is not an address: quote unusual characters before the @"),
        })
    }
}

impl TryFrom<String> for TypedAddress {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl From<Address> for TypedAddress {
    fn from(address: Address) -> Self {
        Self(address)
    }
}

impl From<TypedAddress> for String {
    fn from(address: TypedAddress) -> Self {
        address.to_string()
    }
}

impl Ord for TypedAddress {
    fn cmp(&self, other: &Self) -> Ordering {
        self.0.lookup_key().cmp(&other.0.lookup_key())
    }
}

impl PartialOrd for TypedAddress {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for TypedAddress {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other) == Ordering::Equal
    }
}

impl Eq for TypedAddress {}

impl Deref for TypedAddress {
    type Target = Address;

    fn deref(&self) -> &Address {
        &self.0
    }
}

impl fmt::Display for TypedAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        SmtpAddress::from(&self.0).fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_and_prefixes_are_no_addresses() {
        let parse = |text: &str| text.parse::<TypedAddress>();
        for plain in ["ann@a.example", "o'neil+x@a.example", "a23.@a.example", "d\u{f6}rte@a.example"] {
            assert_eq!(
                parse(plain).expect("an address").local_part(),
                plain.split_once('@').expect("the address contains an @").0
            );
        }
        let quoted = parse("\"a, b\"@a.example").expect("an address");
        assert_eq!((quoted.local_part(), &*quoted.to_string()), ("a, b", "\"a, b\"@a.example"));
        for list in
            ["ann@a.example,bob@a.example", "ann@a.example; bob@a.example", "ann@a.example bob@a.example"]
        {
            assert!(parse(list).expect_err("a list").contains("more than one address"), "{list}");
        }
        for wrong in
            ["mailto:ann@a.example", "a b@a.example", "Ann <ann@a.example>", "ann", "ann@[192.0.2.1]"]
        {
            parse(wrong).expect_err(wrong);
        }
    }
}
