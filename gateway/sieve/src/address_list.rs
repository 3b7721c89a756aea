//! The address lists that scripts can refer to (RFC 6134 §2.5).

use sterna_gateway_message::parameter;

/// A list of addresses outside of the script.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum AddressList {
    /// `:addrbook:default`: accounts, aliases and groups of the account's domain.
    Colleagues,
    /// `:addrbook:own`: all addresses of the account itself.
    Own,
}

impl AddressList {
    /// Parses a name: a URN, or its short form that begins with a colon.
    pub(super) fn parse(name: &str) -> Option<Self> {
        let name = parameter::decode_extended(name.trim().as_bytes()).to_ascii_lowercase();
        let name = name.strip_prefix("urn:ietf:params:sieve").unwrap_or(&name);
        match name.strip_prefix(":addrbook:")? {
            "default" => Some(Self::Colleagues),
            "own" => Some(Self::Own),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_list_names_follow_rfc_6134() {
        for name in [":addrbook:default", ":ADDRBOOK:DEFAULT", ":AddrBook:%44%65%66ault"] {
            assert_eq!(AddressList::parse(name), Some(AddressList::Colleagues), "{name}");
        }
        assert_eq!(AddressList::parse("urn:ietf:params:sieve:addrbook:own"), Some(AddressList::Own));
        for name in ["", "default", ":addrbook:", ":addrbook:default?name=x", "tag:example.com,2011:x"] {
            assert_eq!(AddressList::parse(name), None, "{name}");
        }
    }
}
