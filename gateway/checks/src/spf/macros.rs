//! Macro strings of SPF records (RFC 7208 §7).

use std::borrow::Cow;
use std::net::IpAddr;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

/// Maximum length of an expanded domain name, in octets (RFC 7208 §7.3).
const NAME_OCTETS: usize = 253;

/// A parsed macro string.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct MacroString(Vec<Part>);

#[derive(Debug, Clone, PartialEq, Eq)]
enum Part {
    Literal(String),
    Macro { letter: u8, is_escaped: bool, labels: Option<usize>, is_reversed: bool, delimiters: String },
}

/// The values of the macro letters.
#[derive(Debug)]
pub(super) struct Values<'a> {
    /// `s`: the sender's address, always with a local part.
    pub(super) sender: &'a str,
    /// `d`: the domain whose record is evaluated.
    pub(super) domain: &'a str,
    /// `i` and `v`: the client's address, and its IP version.
    pub(super) client: IpAddr,
    /// `h`: the name that the client gave in HELO or EHLO.
    pub(super) helo_name: &'a str,
    /// `p`: the validated name of the client. It is looked up only if [`MacroString::needs_client_name`]
    /// returns true.
    pub(super) client_name: &'a str,
}

impl MacroString {
    /// Parses text that may contain macros. Returns `None` on a syntax error. The letters `c`, `r` and `t`
    /// count as syntax errors. They are allowed only in explanations, which this server never fetches.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let mut parts = Vec::new();
        let mut rest = text;
        while let Some(percent) = rest.find('%') {
            parts.push(Part::Literal(rest[..percent].to_owned()));
            rest = &rest[percent + 1..];
            let literal = match rest.as_bytes().first()? {
                b'%' => "%",
                b'_' => " ",
                b'-' => "%20",
                b'{' => {
                    let end = rest.find('}')?;
                    parts.push(parse_macro(&rest[1..end])?);
                    rest = &rest[end + 1..];
                    continue;
                }
                _ => return None,
            };
            parts.push(Part::Literal(literal.to_owned()));
            rest = &rest[1..];
        }
        parts.push(Part::Literal(rest.to_owned()));
        Some(Self(parts))
    }

    /// Parses a domain-spec (RFC 7208 §7.1), which must end in a macro or in a non-numeric top-level label.
    pub(super) fn parse_domain(text: &str) -> Option<Self> {
        let parsed = Self::parse(text)?;
        match parsed.0.as_slice() {
            [.., Part::Macro { .. }, Part::Literal(last)] if last.is_empty() => Some(parsed),
            [.., Part::Literal(last)] => {
                let last = last.strip_suffix('.').unwrap_or(last);
                let (_, label) = last.rsplit_once('.')?;
                is_top_label(label).then_some(parsed)
            }
            _ => None,
        }
    }

    /// Returns whether the string contains the macro `p`.
    pub(super) fn needs_client_name(&self) -> bool {
        self.0.iter().any(|part| matches!(part, Part::Macro { letter: b'p', .. }))
    }

    /// Expands the macros to form a domain name. If the name is too long, labels are removed from the left.
    pub(super) fn expand_name(&self, values: &Values<'_>) -> String {
        let expanded = self.expand(values);
        let mut name = expanded.strip_suffix('.').unwrap_or(&expanded);
        while name.len() > NAME_OCTETS {
            name = name.split_once('.').map_or("", |(_, rest)| rest);
        }
        name.to_owned()
    }

    fn expand(&self, values: &Values<'_>) -> String {
        let mut expanded = String::new();
        for part in &self.0 {
            match part {
                Part::Literal(text) => expanded.push_str(text),
                Part::Macro { letter, is_escaped, labels, is_reversed, delimiters } => {
                    let value = value(*letter, values);
                    let mut pieces: Vec<&str> = value.split(|one| delimiters.contains(one)).collect();
                    if *is_reversed {
                        pieces.reverse();
                    }
                    let kept = labels.unwrap_or(pieces.len()).min(pieces.len());
                    let joined = pieces[pieces.len() - kept..].join(".");
                    expanded.push_str(&if *is_escaped { escape(&joined) } else { joined });
                }
            }
            // Only the end can become part of a name, and a record can expand to megabytes.
            let excess = expanded.floor_char_boundary(expanded.len().saturating_sub(2 * NAME_OCTETS));
            expanded.replace_range(..excess, "");
        }
        expanded
    }
}

/// Parses the text between the braces: a letter, transformers and delimiters.
fn parse_macro(text: &str) -> Option<Part> {
    let (letter, rest) = text.split_at_checked(1)?;
    let letter = letter.as_bytes()[0];
    if !b"slodiphv".contains(&letter.to_ascii_lowercase()) {
        return None;
    }
    let digits = rest.len() - rest.trim_start_matches(|one: char| one.is_ascii_digit()).len();
    let labels = match &rest[..digits] {
        "" => None,
        number => Some(number.parse::<usize>().unwrap_or(usize::MAX)),
    };
    let rest = &rest[digits..];
    let is_reversed = rest.starts_with(['r', 'R']);
    let delimiters = &rest[usize::from(is_reversed)..];
    if labels == Some(0) || !delimiters.chars().all(|one| ".-+,/_=".contains(one)) {
        return None;
    }
    Some(Part::Macro {
        letter: letter.to_ascii_lowercase(),
        is_escaped: letter.is_ascii_uppercase(),
        labels,
        is_reversed,
        delimiters: if delimiters.is_empty() { ".".to_owned() } else { delimiters.to_owned() },
    })
}

fn is_top_label(label: &str) -> bool {
    let is_valid = |one: u8| one.is_ascii_alphanumeric() || one == b'-';
    !label.is_empty()
        && label.bytes().all(is_valid)
        && !label.bytes().all(|one| one.is_ascii_digit())
        && !label.starts_with('-')
        && !label.ends_with('-')
}

fn value<'a>(letter: u8, values: &Values<'a>) -> Cow<'a, str> {
    let (local, domain) = values.sender.rsplit_once('@').unwrap_or(("postmaster", values.sender));
    match letter {
        b's' => values.sender.into(),
        b'l' => local.into(),
        b'o' => domain.into(),
        b'd' => values.domain.into(),
        b'p' => values.client_name.into(),
        b'h' => values.helo_name.into(),
        b'v' => if values.client.is_ipv4() { "in-addr" } else { "ip6" }.into(),
        _ => dotted(values.client).into(),
    }
}

/// Returns an IPv4 address in its usual form, and an IPv6 address as hexadecimal digits separated by dots.
fn dotted(address: IpAddr) -> String {
    match address {
        IpAddr::V4(address) => address.to_string(),
        IpAddr::V6(address) => {
            let digits: Vec<String> =
                (0..32).rev().map(|digit| format!("{:x}", (address.to_bits() >> (digit * 4)) & 15)).collect();
            digits.join(".")
        }
    }
}

/// Percent-encodes all octets except the unreserved characters of RFC 3986 §2.3.
fn escape(text: &str) -> String {
    const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
    utf8_percent_encode(text, ESCAPED).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn macros_expand_as_in_rfc_7208() {
        let values = |client: &str| Values {
            sender: "strong-bad@email.example.com",
            domain: "email.example.com",
            client: client.parse().expect("an address"),
            helo_name: "mx.example.com",
            client_name: "unknown",
        };
        // RFC 7208 §7.4.
        for (text, expected) in [
            ("%{s}", "strong-bad@email.example.com"),
            ("%{o}", "email.example.com"),
            ("%{d}", "email.example.com"),
            ("%{d4}", "email.example.com"),
            ("%{d3}", "email.example.com"),
            ("%{d2}", "example.com"),
            ("%{d1}", "com"),
            ("%{dr}", "com.example.email"),
            ("%{d2r}", "example.email"),
            ("%{l}", "strong-bad"),
            ("%{l-}", "strong.bad"),
            ("%{lr}", "strong-bad"),
            ("%{lr-}", "bad.strong"),
            ("%{l1r-}", "strong"),
            ("%{ir}.%{v}._spf.%{d2}", "3.2.0.192.in-addr._spf.example.com"),
            ("%{lr-}.lp._spf.%{d2}", "bad.strong.lp._spf.example.com"),
            ("%{ir}.%{v}.%{l1r-}.lp._spf.%{d2}", "3.2.0.192.in-addr.strong.lp._spf.example.com"),
            ("%{d2}.trusted-domains.example.net", "example.com.trusted-domains.example.net"),
            ("%{S}%%%_%-", "strong-bad%40email.example.com% %20"),
        ] {
            let parsed = MacroString::parse(text).expect("valid");
            assert_eq!(parsed.expand(&values("192.0.2.3")), expected, "{text}");
        }
        let address = MacroString::parse("%{ir}.%{v}._spf.%{d2}").expect("valid");
        let expected = "1.0.b.c.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.8.b.d.0.1.0.0.2.ip6._spf.example.com";
        assert_eq!(address.expand(&values("2001:db8::cb01")), expected);
    }

    #[test]
    fn invalid_macros_are_syntax_errors() {
        for text in ["%", "%x", "%{", "%{}", "%{s", "%{q}", "%{d0}", "%{d2x}", "%{c}", "%{é}"] {
            assert_eq!(MacroString::parse(text), None, "{text}");
        }
        for domain in ["", "x", "x.1", "x.-a", "x.a-", "x..", "%{d}x"] {
            assert_eq!(MacroString::parse_domain(domain), None, "{domain}");
        }
        for domain in ["x.a", "x.a.", "%{d}", "%{d}.x", "_spf.x.xn--p1ai"] {
            assert!(MacroString::parse_domain(domain).is_some(), "{domain}");
        }
    }
}
