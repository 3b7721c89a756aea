//! Keywords of JMAP and flags of the mail store (RFC 8621 §4.1.1).

use serde_json::{Map, Value};
use sterna_storage_types::{Flags, Keyword, SystemFlag, SystemFlags};

/// The system flags that map to keywords. `\Deleted` has no keyword.
const SYSTEM: [(&str, SystemFlag); 4] = [
    ("$answered", SystemFlag::Answered),
    ("$draft", SystemFlag::Draft),
    ("$flagged", SystemFlag::Flagged),
    ("$seen", SystemFlag::Seen),
];

/// A JMAP keyword, which the store represents as either a system flag or an IMAP keyword.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Flag {
    System(SystemFlag),
    Keyword(Keyword),
}

impl Flag {
    /// Parses a keyword, ignoring case. Returns `None` if it is invalid.
    pub(crate) fn parse(keyword: &str) -> Option<Self> {
        let keyword = keyword.to_ascii_lowercase();
        match SYSTEM.iter().find(|(name, _)| *name == keyword) {
            Some((_, flag)) => Some(Self::System(*flag)),
            None => keyword.parse().ok().map(Self::Keyword),
        }
    }

    /// Returns whether `flags` contains this keyword.
    pub(crate) fn is_in(&self, flags: &Flags) -> bool {
        match self {
            Self::System(flag) => flags.contains(*flag),
            Self::Keyword(keyword) => flags.keywords.contains(keyword),
        }
    }

    /// Adds this keyword to `flags`.
    pub(crate) fn insert(self, flags: &mut Flags) {
        match self {
            Self::System(flag) => flags.system = flags.system.with(flag),
            Self::Keyword(keyword) => drop(flags.keywords.insert(keyword)),
        }
    }

    /// Removes this keyword from `flags`.
    pub(crate) fn remove(&self, flags: &mut Flags) {
        match self {
            Self::System(flag) => flags.system = flags.system.minus(SystemFlags::EMPTY.with(*flag)),
            Self::Keyword(keyword) => drop(flags.keywords.remove(keyword)),
        }
    }
}

/// Returns the keywords as JSON.
pub(crate) fn to_value(flags: &Flags) -> Value {
    let system = SYSTEM.iter().filter(|(_, flag)| flags.contains(*flag)).map(|(name, _)| (*name).to_owned());
    let keywords = flags.keywords.iter().map(|keyword| keyword.as_str().to_ascii_lowercase());
    let all: Map<String, Value> = system.chain(keywords).map(|name| (name, true.into())).collect();
    all.into()
}

/// Reads keywords from JSON. Returns `None` if any keyword is invalid.
pub(crate) fn from_value(value: &Value) -> Option<Flags> {
    let mut flags = Flags::default();
    for (keyword, is_set) in value.as_object()? {
        if *is_set != true {
            return None;
        }
        Flag::parse(keyword)?.insert(&mut flags);
    }
    Some(flags)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn keywords_round_trip_in_lower_case() {
        let flags = from_value(&json!({"$Seen": true, "$flagged": true, "Work": true})).expect("valid");
        assert!(flags.contains(SystemFlag::Seen) && !flags.contains(SystemFlag::Draft));
        assert_eq!(to_value(&flags), json!({"$flagged": true, "$seen": true, "work": true}));
        for wrong in [json!({"a b": true}), json!({"a": false}), json!({"": true}), json!([])] {
            assert_eq!(from_value(&wrong), None, "{wrong}");
        }
    }
}
