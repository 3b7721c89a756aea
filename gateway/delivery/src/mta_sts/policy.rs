//! Policies and the DNS records that announce them (RFC 8461 §3).

use std::time::Duration;

use sterna_storage_types::DomainName;

/// Longest lifetime of a policy: about a year (RFC 8461 §3.2).
const MAX_AGE_SECONDS: u64 = 31_557_600;

/// A domain's policy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Policy {
    /// What the policy requires of senders.
    pub mode: Mode,
    /// Names of the mail hosts; a leading `*` matches exactly one label.
    pub hosts: Vec<String>,
    /// How long the policy is valid.
    pub max_age: Duration,
}

/// What a policy requires.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// `enforce`: mail may go only to the hosts that the policy lists, over TLS with a valid certificate.
    Enforce,
    /// `testing`: TLS is not required, but failures are reported.
    Testing,
    /// `none`: TLS is not required.
    None,
}

impl Policy {
    /// Parses the text of a policy. Returns `None` if it is invalid. If a field is repeated, the first one is
    /// used.
    pub fn parse(text: &str) -> Option<Self> {
        let fields: Vec<(&str, &str)> = text
            .lines()
            .filter_map(|line| line.split_once(':'))
            .map(|(name, value)| (name.trim(), value.trim()))
            .collect();
        let first = |wanted: &str| fields.iter().find(|(name, _)| *name == wanted).map(|(_, value)| *value);
        let mode = match (first("version")?, first("mode")?) {
            ("STSv1", "enforce") => Mode::Enforce,
            ("STSv1", "testing") => Mode::Testing,
            ("STSv1", "none") => Mode::None,
            _ => return None,
        };
        let hosts = fields.iter().filter(|(name, _)| *name == "mx");
        let hosts: Vec<String> = hosts.filter_map(|(_, host)| pattern(host)).collect();
        let max_age = first("max_age")?.parse::<u64>().ok()?.min(MAX_AGE_SECONDS);
        (mode == Mode::None || !hosts.is_empty()).then(|| Self {
            mode,
            hosts,
            max_age: Duration::from_secs(max_age),
        })
    }

    /// Returns the policy's lines, for TLS reports (RFC 8460 §4.5).
    pub fn lines(&self) -> impl Iterator<Item = String> {
        let mode = match self.mode {
            Mode::Enforce => "enforce",
            Mode::Testing => "testing",
            Mode::None => "none",
        };
        let hosts = self.hosts.iter().map(|host| format!("mx: {host}"));
        let max_age = format!("max_age: {}", self.max_age.as_secs());
        ["version: STSv1".to_owned(), format!("mode: {mode}")].into_iter().chain(hosts).chain([max_age])
    }

    /// Returns whether the policy lists this mail host (RFC 8461 §4.1).
    pub fn allows(&self, host: &str) -> bool {
        let host = host.trim_end_matches('.').to_ascii_lowercase();
        self.hosts.iter().any(|pattern| match pattern.strip_prefix("*.") {
            Some(parent) => host.split_once('.').is_some_and(|(_, rest)| rest == parent),
            None => *pattern == host,
        })
    }
}

/// Normalizes the value of an `mx` field. Tolerates faults whose meaning is clear: a final dot, U-labels, and
/// `.` for `*.`. Returns `None` for any other fault; a policy with only such patterns is invalid.
fn pattern(text: &str) -> Option<String> {
    let parent = text.strip_prefix("*.").or_else(|| text.strip_prefix('.'));
    let name: DomainName = parent.unwrap_or(text).parse().ok()?;
    Some(format!("{}{}", if parent.is_some() { "*." } else { "" }, name.as_str()))
}

/// Returns the policy id from the TXT records at `_mta-sts`. Returns `None` unless exactly one record has the
/// version `STSv1` and that record has a valid id.
pub fn announced_id(records: &[Vec<u8>]) -> Option<String> {
    let is_version = |record: &&Vec<u8>| {
        record.strip_prefix(b"v=STSv1").is_some_and(|rest| rest.trim_ascii_start().starts_with(b";"))
    };
    let mut valid = records.iter().filter(is_version);
    let (Some(only), None) = (valid.next(), valid.next()) else { return None };
    let text = std::str::from_utf8(only).ok()?;
    let id = text.split(';').filter_map(|field| field.split_once('=')).find(|(name, _)| name.trim() == "id");
    let id = id?.1.trim();
    let is_valid = (1..=32).contains(&id.len()) && id.bytes().all(|octet| octet.is_ascii_alphanumeric());
    is_valid.then(|| id.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn policies_are_parsed_and_match_hosts() {
        let text = "version: STSv1\r\nmode: enforce\nmx: Mail.a.example\r\nmx: *.b.example\nfuture: x\nmode: none\nmax_age: 604800\n";
        let policy = Policy::parse(text).expect("valid");
        assert_eq!((policy.mode, policy.max_age.as_secs()), (Mode::Enforce, 604_800));
        for (host, is_allowed) in [
            ("mail.a.example", true),
            ("MAIL.A.EXAMPLE.", true),
            ("x.b.example", true),
            ("b.example", false),
            ("x.y.b.example", false),
            ("a.example", false),
        ] {
            assert_eq!(policy.allows(host), is_allowed, "{host}");
        }
        for invalid in [
            "",
            "version: STSv2\nmode: none\nmax_age: 1",
            "version: STSv1\nmode: enforce\nmax_age: 1",
            "version: STSv1\nmode: strict\nmx: a\nmax_age: 1",
            "version: STSv1\nmode: enforce\nmx: a\nmax_age: -1",
            "<html>",
        ] {
            assert_eq!(Policy::parse(invalid), None, "{invalid}");
        }
    }

    #[test]
    fn only_one_valid_record_announces_a_policy() {
        let id = |records: &[&str]| {
            announced_id(&records.iter().map(|one| one.as_bytes().to_vec()).collect::<Vec<_>>())
        };
        assert_eq!(id(&["v=STSv1; id=20160831085700Z;"]).as_deref(), Some("20160831085700Z"));
        assert_eq!(id(&["v=spf1 -all", "v=STSv1;id=a1"]).as_deref(), Some("a1"));
        for invalid in [
            &["v=STSv1; id=1", "v=STSv1; id=2"][..],
            &["v=STSv1; id=;"],
            &["v=STSv1; id=a b"],
            &["v=STSv10; id=1"],
            &[],
        ] {
            assert_eq!(id(invalid), None, "{invalid:?}");
        }
    }

    #[test]
    fn faulty_patterns_hold_no_mail() {
        let parse =
            |mx: &str| Policy::parse(&format!("version: STSv1\nmode: enforce\nmx: {mx}\nmax_age: 1\n"));
        for clear in ["mx.a.example.", "*.a.example.", ".a.example"] {
            let policy = parse(clear).expect(clear);
            assert!(policy.allows("mx.a.example") && !policy.allows("mx.b.example"), "{clear}");
        }
        assert!(parse("mx.bücher.example").expect("valid").allows("mx.xn--bcher-kva.example"));
        for invalid in [
            "",
            "*",
            "mx*.a.example",
            "10 mx.a.example",
            "a.example, b.example",
            "\"a.example\"",
            "a.example:25",
            "*.*.example",
        ] {
            assert_eq!(parse(invalid), None, "{invalid}");
        }
    }
}
