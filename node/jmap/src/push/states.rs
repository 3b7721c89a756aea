//! The states that all kinds of push report, and the `StateChange` object (RFC 8620 §7.1).

use std::collections::{BTreeMap, HashSet};

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Map, Value, json};
use sterna_node_groupware::CollectionKind;
use sterna_storage_types::AccountId;

use crate::protocol::ids;

/// The types that are pushed. Accounts that are shared with the user have only the first four and the last four.
pub(crate) const TYPES: [&str; 14] = [
    "Email",
    "Thread",
    "Mailbox",
    "EmailDelivery",
    "Identity",
    "EmailSubmission",
    "VacationResponse",
    "SieveScript",
    "Quota",
    "ShareNotification",
    "AddressBook",
    "ContactCard",
    "Calendar",
    "CalendarEvent",
];

/// For each kind of collections, their type and that of their objects.
pub(super) const COLLECTION_TYPES: [(CollectionKind, [&str; 2]); 2] = [
    (CollectionKind::AddressBook, ["AddressBook", "ContactCard"]),
    (CollectionKind::Calendar, ["Calendar", "CalendarEvent"]),
];

/// Returns whether a client that has asked for these types gets contacts or calendars.
pub(super) fn wants_collections(types: Option<&[String]>) -> bool {
    let is_wanted = |name: &String| COLLECTION_TYPES.iter().any(|(_, names)| names.contains(&name.as_str()));
    types.is_none_or(|types| types.iter().any(is_wanted))
}

/// Octets of a hash of a state. A subscription stores one hash for each type of each account.
const HASH_OCTETS: usize = 5;
/// Longest id of an event that is decoded, in octets. That of a user with the most shared accounts is shorter.
const EVENT_ID_OCTETS: usize = 6144;

/// The state of each type in each account of a user.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct States(BTreeMap<AccountId, BTreeMap<&'static str, String>>);

/// The changed types of one account, with their new states.
pub(crate) type AccountChange = (AccountId, Map<String, Value>);

fn number(octets: &[u8]) -> u64 {
    octets.iter().fold(0, |number, octet| number << 8 | u64::from(*octet))
}

fn hash(account: AccountId, name: &str, state: &str) -> u64 {
    number(&blake3::hash(format!("{account} {name} {state}").as_bytes()).as_bytes()[..HASH_OCTETS])
}

impl States {
    /// Sets the state of one of [`TYPES`].
    pub(super) fn set(&mut self, account: AccountId, name: &'static str, state: String) {
        self.0.entry(account).or_default().insert(name, state);
    }

    /// Keeps only the accounts for which `is_kept` returns `true`.
    pub(super) fn retain(&mut self, is_kept: impl Fn(AccountId) -> bool) {
        self.0.retain(|account, _| is_kept(*account));
    }

    /// Returns a hash of each state with its type and account.
    pub(crate) fn hashes(&self) -> Vec<u64> {
        let accounts = self.0.iter();
        accounts
            .flat_map(|(account, types)| types.iter().map(|(name, state)| hash(*account, name, state)))
            .collect()
    }

    /// Returns the states of the types in `types` whose hashes are not among `known`.
    pub(crate) fn since(&self, known: &[u64], types: Option<&[String]>) -> Vec<AccountChange> {
        let known: HashSet<&u64> = known.iter().collect();
        let mut changes = Vec::new();
        for (account, states) in &self.0 {
            let changed = states.iter().filter(|(name, state)| {
                types.is_none_or(|types| types.iter().any(|one| one == **name))
                    && !known.contains(&hash(*account, name, state))
            });
            let changed: Map<String, Value> =
                changed.map(|(name, state)| ((*name).to_owned(), json!(state))).collect();
            changes.extend((!changed.is_empty()).then_some((*account, changed)));
        }
        changes
    }
}

/// Returns a `StateChange`.
pub(crate) fn state_change(changes: &[AccountChange]) -> Value {
    let changed: Value =
        changes.iter().map(|(account, types)| (ids::account(*account), types.clone())).collect();
    json!({"@type": "StateChange", "changed": changed})
}

/// Returns the id of an event, from the result of [`States::hashes`].
pub(crate) fn event_id(hashes: &[u64]) -> String {
    let octets =
        hashes.iter().flat_map(|hash| hash.to_be_bytes().into_iter().skip(size_of::<u64>() - HASH_OCTETS));
    URL_SAFE_NO_PAD.encode(octets.collect::<Vec<u8>>())
}

/// Reads the result of [`event_id`]. Any other text counts as a state in which nothing is known.
pub(crate) fn hashes_of(event_id: &str) -> Vec<u64> {
    let octets = (event_id.len() <= EVENT_ID_OCTETS).then(|| URL_SAFE_NO_PAD.decode(event_id).ok()).flatten();
    octets.unwrap_or_default().chunks_exact(HASH_OCTETS).map(number).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn event_id_tells_accounts_and_types_apart() {
        let mut states = States::default();
        for (account, name) in [(1, "Email"), (1, "Quota"), (2, "Email")] {
            states.set(AccountId(account), name, "same".to_owned());
        }
        let known = hashes_of(&event_id(&states.hashes()));
        assert_eq!(states.since(&known, None), []);
        states.set(AccountId(2), "Email", "new".to_owned());
        states.set(AccountId(2), "Quota", "same".to_owned());
        let changed = |types| state_change(&states.since(&known, types))["changed"].take();
        assert_eq!(changed(None), json!({"A2": {"Email": "new", "Quota": "same"}}));
        assert_eq!(changed(Some(&["Quota".to_owned()])), json!({"A2": {"Quota": "same"}}));
        assert_eq!(states.since(&hashes_of("a.b"), None).len(), 2);
    }
}
