//! Parses SPF records (RFC 7208 §4.6 and §12).

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use super::macros::MacroString;

/// A syntax error anywhere in a record makes the whole record invalid.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct SyntaxError;

/// A parsed SPF record: its directives in order, and its `redirect` modifier.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Record {
    pub(super) directives: Vec<Directive>,
    pub(super) redirect: Option<MacroString>,
}

/// A mechanism, and the result of the evaluation if that mechanism matches.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Directive {
    pub(super) qualifier: Qualifier,
    pub(super) mechanism: Mechanism,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Qualifier {
    Pass,
    Fail,
    SoftFail,
    Neutral,
}

/// A mechanism. If it names no domain, it applies to the domain of the record.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Mechanism {
    All,
    Include(MacroString),
    Address { domain: Option<MacroString>, lengths: PrefixLengths },
    Mx { domain: Option<MacroString>, lengths: PrefixLengths },
    Ptr(Option<MacroString>),
    Network { address: IpAddr, length: u8 },
    Exists(MacroString),
}

/// Lengths of the network prefixes to compare.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct PrefixLengths {
    v4: u8,
    v6: u8,
}

impl PrefixLengths {
    /// Returns whether two addresses are in the same network.
    pub(super) fn match_addresses(self, one: IpAddr, other: IpAddr) -> bool {
        let length = if one.is_ipv4() { self.v4 } else { self.v6 };
        is_in_network(one, other, length)
    }
}

/// Returns whether both addresses have the same first `length` bits.
pub(super) fn is_in_network(one: IpAddr, other: IpAddr, length: u8) -> bool {
    let length = u32::from(length);
    match (one, other) {
        (IpAddr::V4(one), IpAddr::V4(other)) => (one.to_bits() ^ other.to_bits()).leading_zeros() >= length,
        (IpAddr::V6(one), IpAddr::V6(other)) => (one.to_bits() ^ other.to_bits()).leading_zeros() >= length,
        _ => false,
    }
}

/// Returns whether a TXT record is an SPF record (RFC 7208 §4.5).
pub(super) fn is_spf(text: &[u8]) -> bool {
    text.len() >= 6 && text[..6].eq_ignore_ascii_case(b"v=spf1") && matches!(text.get(6), None | Some(b' '))
}

impl Record {
    pub(super) fn parse(text: &[u8]) -> Result<Self, SyntaxError> {
        let text = text.get(6..).ok_or(SyntaxError)?;
        if !text.iter().all(|octet| (b' '..=b'~').contains(octet)) {
            return Err(SyntaxError);
        }
        let text = std::str::from_utf8(text).map_err(|_| SyntaxError)?;
        let mut directives = Vec::new();
        let mut redirect = None;
        let mut has_explanation = false;
        for term in text.split(' ').filter(|term| !term.is_empty()) {
            let Some((name, value)) = modifier(term) else {
                directives.push(directive(term).ok_or(SyntaxError)?);
                continue;
            };
            if name.eq_ignore_ascii_case("redirect") {
                let domain = MacroString::parse_domain(value).ok_or(SyntaxError)?;
                if redirect.replace(domain).is_some() {
                    return Err(SyntaxError);
                }
            } else if name.eq_ignore_ascii_case("exp") {
                MacroString::parse_domain(value).ok_or(SyntaxError)?;
                if std::mem::replace(&mut has_explanation, true) {
                    return Err(SyntaxError);
                }
            } else {
                MacroString::parse(value).ok_or(SyntaxError)?;
            }
        }
        Ok(Self { directives, redirect })
    }
}

/// Splits `name=value`. Returns `None` if the term is a directive.
fn modifier(term: &str) -> Option<(&str, &str)> {
    let (name, value) = term.split_once('=')?;
    let is_name = name.starts_with(|one: char| one.is_ascii_alphabetic())
        && name.bytes().all(|one| one.is_ascii_alphanumeric() || b"-_.".contains(&one));
    is_name.then_some((name, value))
}

fn directive(term: &str) -> Option<Directive> {
    let (qualifier, rest) = match term.as_bytes().first()? {
        b'+' => (Qualifier::Pass, &term[1..]),
        b'-' => (Qualifier::Fail, &term[1..]),
        b'~' => (Qualifier::SoftFail, &term[1..]),
        b'?' => (Qualifier::Neutral, &term[1..]),
        _ => (Qualifier::Pass, term),
    };
    let end = rest.find([':', '/']).unwrap_or(rest.len());
    let name = rest[..end].to_ascii_lowercase();
    let argument = &rest[end..];
    let required = || MacroString::parse_domain(argument.strip_prefix(':')?);
    let mechanism = match name.as_str() {
        "all" if argument.is_empty() => Mechanism::All,
        "include" => Mechanism::Include(required()?),
        "exists" => Mechanism::Exists(required()?),
        "ptr" => Mechanism::Ptr(optional_domain(argument)?),
        "a" => {
            let (domain, lengths) = prefix_lengths(argument)?;
            Mechanism::Address { domain: optional_domain(domain)?, lengths }
        }
        "mx" => {
            let (domain, lengths) = prefix_lengths(argument)?;
            Mechanism::Mx { domain: optional_domain(domain)?, lengths }
        }
        "ip4" => network::<Ipv4Addr>(argument, 32)?,
        "ip6" => network::<Ipv6Addr>(argument, 128)?,
        _ => return None,
    };
    Some(Directive { qualifier, mechanism })
}

/// Parses an empty argument or `:domain`.
fn optional_domain(argument: &str) -> Option<Option<MacroString>> {
    match argument {
        "" => Some(None),
        argument => Some(Some(MacroString::parse_domain(argument.strip_prefix(':')?)?)),
    }
}

/// Splits the prefix lengths off the end: `/24`, `//64` or `/24//64`.
fn prefix_lengths(argument: &str) -> Option<(&str, PrefixLengths)> {
    let is_number = |text: &str| text.bytes().all(|one| one.is_ascii_digit());
    let mut rest = argument;
    let mut lengths = PrefixLengths { v4: 32, v6: 128 };
    if let Some((before, length)) = rest.rsplit_once("//")
        && is_number(length)
    {
        (rest, lengths.v6) = (before, prefix_length(length, 128)?);
    }
    if let Some((before, length)) = rest.rsplit_once('/')
        && is_number(length)
    {
        (rest, lengths.v4) = (before, prefix_length(length, 32)?);
    }
    Some((rest, lengths))
}

/// Parses a number without leading zeros.
fn prefix_length(text: &str, largest: u8) -> Option<u8> {
    let has_leading_zero = text.len() > 1 && text.starts_with('0');
    text.parse().ok().filter(|length| *length <= largest && !has_leading_zero)
}

fn network<A: std::str::FromStr + Into<IpAddr>>(argument: &str, bits: u8) -> Option<Mechanism> {
    let argument = argument.strip_prefix(':')?;
    let (address, length) = match argument.split_once('/') {
        Some((address, length)) => (address, prefix_length(length, bits)?),
        None => (argument, bits),
    };
    Some(Mechanism::Network { address: address.parse::<A>().ok()?.into(), length })
}
