//! Revisions of the objects that administrators and users edit. A caller uses a revision to avoid
//! overwriting a concurrent change. A revision is a hash of the object. All nodes therefore compute the same
//! revision, and revisions need not be stored.

use std::sync::Arc;

use sterna_storage_kv::record::Record;
use sterna_storage_types::{Error, Result, Secret};

use super::model::{
    Account, Alias, Domain, FilterScript, PasswordOrigin, Review, Settings, TemporaryPassword,
};
use super::records::{AccountRecord, AddressRecord, DomainRecord, SettingsRecord};

/// An object that has a revision.
pub trait Revised {
    /// Returns 32 hexadecimal digits that change whenever the object changes.
    fn revision(&self) -> String;
}

pub(super) fn of_record(record: &impl Record) -> String {
    of_octets(&record.encode())
}

/// Returns the revision of an object with this content.
pub fn of_octets(content: &[u8]) -> String {
    blake3::hash(content).to_hex()[..32].to_owned()
}

/// Length of the defaults of `unlocked` and the later fields of an account: five octets for `review`, and one for each other.
const FIELDS_AFTER_1_1_OCTETS: usize = 10;

impl Revised for Account {
    /// The revision leaves out the session epoch and the second factor. It also leaves out password hashes,
    /// SCRAM keys and the external identity, because a login may change them.
    fn revision(&self) -> String {
        let hidden = || Secret::new(String::new());
        let temporary = self.temporary_password.as_ref();
        let record = AccountRecord::from(&Self {
            password_hash: self.password_hash.as_ref().map(|_| hidden()),
            temporary_password: temporary.map(|old| TemporaryPassword { hash: hidden(), ..old.clone() }),
            password_forms: Vec::new(),
            password_origin: PasswordOrigin::Unknown,
            has_shares_to_pause: false,
            given_password_ended: None,
            scram: Vec::new(),
            session_epoch: 0,
            revocations: 0,
            unlocked: None,
            identity_reset: None,
            user_confirmed: None,
            was_found_in_ldap: false,
            review: Review::default(),
            withdrawn: None,
            address_since: None,
            second_factor: false,
            identity: None,
            ..self.clone()
        });
        // Without the octets of `unlocked` and the later fields, nodes of 1.1 compute the same revision.
        let encoded = record.encode();
        of_octets(&encoded[..encoded.len() - if self.pop3_junk { 0 } else { FIELDS_AFTER_1_1_OCTETS }])
    }
}

impl Revised for Domain {
    fn revision(&self) -> String {
        of_record(&DomainRecord::from(self))
    }
}

impl Revised for Alias {
    fn revision(&self) -> String {
        of_record(&AddressRecord::from(self))
    }
}

impl Revised for FilterScript {
    fn revision(&self) -> String {
        of_octets(self.text.as_bytes())
    }
}

impl Revised for Settings {
    fn revision(&self) -> String {
        of_record(&SettingsRecord::from(self))
    }
}

/// The revisions that an object may have for a change to proceed. By default, any revision is accepted.
#[derive(Debug, Clone, Default)]
pub struct Precondition(Option<Arc<[String]>>);

impl Precondition {
    /// Accepts only these revisions.
    pub fn one_of(revisions: impl IntoIterator<Item = String>) -> Self {
        Self(Some(revisions.into_iter().collect()))
    }

    pub(super) fn is_set(&self) -> bool {
        self.0.is_some()
    }

    /// Fails with `Changed` if the object's revision is not accepted. `what` names the object in the error.
    pub fn check(&self, what: &'static str, object: &impl Revised) -> Result<()> {
        match &self.0 {
            Some(accepted) if !accepted.contains(&object.revision()) => Err(Error::Changed(what.into())),
            _ => Ok(()),
        }
    }
}
