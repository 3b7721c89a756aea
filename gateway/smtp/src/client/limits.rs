//! Limits that a server announces with the extension LIMITS (RFC 9422).
//!
//! ```text
//! limits-param     = limit-name-value 0*[SP limit-name-value]
//! limit-name-value = limit-name ["=" limit-value]
//! limit-name       = 1*(ALPHA / DIGIT / "-" / "_")
//! limit-value      = 1*(%x21-3A / %x3C-7E)
//! ```

/// The announced limits. None of them is 0, and commands that fail count too.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Limits {
    /// MAILMAX: transactions in a session.
    pub transactions: Option<u32>,
    /// RCPTMAX: recipients in a transaction.
    pub recipients: Option<u32>,
    /// RCPTDOMAINMAX: different domains of recipients in a session.
    pub domains: Option<u32>,
}

impl Limits {
    /// Parses the parameter. Ignores a limit with an invalid value, and returns `None` if the syntax of the
    /// parameter is wrong (RFC 9422 §3.7).
    pub(super) fn parse(parameter: &str) -> Option<Self> {
        let is_name = |octet: u8| octet.is_ascii_alphanumeric() || matches!(octet, b'-' | b'_');
        let is_value = |octet: u8| octet.is_ascii_graphic() && octet != b';';
        let mut limits = Self::default();
        for word in parameter.split_ascii_whitespace() {
            let (name, value) =
                word.split_once('=').map_or((word, None), |(name, value)| (name, Some(value)));
            if !consists_of(name, is_name) || value.is_some_and(|value| !consists_of(value, is_value)) {
                return None;
            }
            let limit = match name.to_ascii_uppercase().as_str() {
                "MAILMAX" => &mut limits.transactions,
                "RCPTMAX" => &mut limits.recipients,
                "RCPTDOMAINMAX" => &mut limits.domains,
                _ => continue,
            };
            *limit = value.and_then(number).or(*limit);
        }
        Some(limits)
    }
}

fn consists_of(text: &str, is_allowed: impl Fn(u8) -> bool) -> bool {
    !text.is_empty() && text.bytes().all(is_allowed)
}

/// Parses `%x31-39 0*5DIGIT`.
fn number(value: &str) -> Option<u32> {
    value.parse().ok().filter(|_| value.len() <= 6 && !value.starts_with(['0', '+']))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_limits_are_ignored() {
        let all = Limits { transactions: Some(5), recipients: Some(999_999), domains: Some(1) };
        assert_eq!(Limits::parse("RCPTMAX=999999 mailmax=5 NEW_ONE X-Y=a=b RCPTDOMAINMAX=1"), Some(all));
        for value in ["", "=0", "=01", "=+1", "=-1", "=1000000", "=many"] {
            let others = Limits { transactions: Some(5), ..Limits::default() };
            assert_eq!(Limits::parse(&format!("RCPTMAX{value} MAILMAX=5")), Some(others), "{value}");
        }
        for wrong in ["RCPTMAX=", "=1", "RCPTMAX=1;", "RCPT.MAX=1", "A=ü"] {
            assert_eq!(Limits::parse(&format!("MAILMAX=5 {wrong}")), None, "{wrong}");
        }
    }
}
