//! The records of accounts.

use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, Address, DomainId, Secret, Timestamp};

use crate::model::{
    Account, DeletedAccount, ExternalIdentity, MailGroup, PasswordOrigin, Review, ScramKeys,
    TemporaryPassword,
};

#[derive(Serialize, Deserialize)]
pub(crate) struct AccountRecord {
    id: u64,
    domain: u64,
    pub(crate) address: Address,
    name: String,
    password_hash: Option<String>,
    quota_octets: Option<u64>,
    enabled: bool,
    forward: Vec<Address>,
    keep_copy: bool,
    mail_group: u32,
    created: Timestamp,
    /// Hash and expiry.
    #[serde(default)]
    temporary_password: Option<(String, Timestamp)>,
    #[serde(default)]
    recipients_per_day: Option<u32>,
    #[serde(default)]
    session_epoch: u32,
    #[serde(default)]
    shared: bool,
    #[serde(default)]
    second_factor: bool,
    #[serde(default)]
    pub(crate) scram: Vec<ScramKeys>,
    /// Issuer and subject.
    #[serde(default)]
    identity: Option<(String, String)>,
    #[serde(default)]
    revocations: u32,
    #[serde(default)]
    address_since: Option<Timestamp>,
    #[serde(default)]
    login_networks: Vec<String>,
    #[serde(default)]
    has_left: bool,
    #[serde(default)]
    is_forward_paused: bool,
    #[serde(default)]
    withdrawn: Option<Timestamp>,
    #[serde(default)]
    phone: String,
    #[serde(default)]
    mobile: String,
    #[serde(default)]
    title: String,
    #[serde(default)]
    department: String,
    #[serde(default)]
    hidden: bool,
    #[serde(default)]
    room: bool,
    #[serde(default)]
    password_forms: Vec<u8>,
    /// Sterna 1.1 sets neither this nor `is_forward_paused` in an account that is created suspended.
    #[serde(default)]
    is_filter_paused: bool,
    #[serde(default)]
    password_origin: PasswordOrigin,
    #[serde(default)]
    has_shares_to_pause: bool,
    #[serde(default)]
    given_password_ended: Option<Timestamp>,
    #[serde(default)]
    on_old_server: bool,
    #[serde(default)]
    unlocked: Option<Timestamp>,
    #[serde(default)]
    identity_reset: Option<Timestamp>,
    #[serde(default)]
    user_confirmed: Option<Timestamp>,
    #[serde(default)]
    was_found_in_ldap: bool,
    #[serde(default)]
    pop3_junk: bool,
    #[serde(default)]
    review: Review,
}

impl Record for AccountRecord {
    const VERSION: u8 = 1;
}

impl AccountRecord {
    /// Ends all open sessions of the account.
    pub(crate) fn end_sessions(&mut self) {
        self.session_epoch += 1;
    }
}

/// The account as which a declared device sends.
#[derive(Serialize, Deserialize)]
pub(crate) struct DeviceRecord {
    pub(crate) account: AccountId,
    /// The account's `review.stolen` when it got the device. A later value pauses the device.
    pub(crate) stolen: Option<Timestamp>,
}

impl Record for DeviceRecord {
    const VERSION: u8 = 1;
}

impl From<&Account> for AccountRecord {
    fn from(account: &Account) -> Self {
        Self {
            id: account.id.0,
            domain: account.domain.0,
            address: account.address.clone(),
            name: account.name.clone(),
            password_hash: account.password_hash.as_ref().map(|hash| hash.expose().clone()),
            quota_octets: account.quota_octets,
            enabled: account.enabled,
            forward: account.forward.clone(),
            keep_copy: account.keep_copy,
            mail_group: account.mail_group.0,
            created: account.created,
            temporary_password: account
                .temporary_password
                .as_ref()
                .map(|password| (password.hash.expose().clone(), password.expires)),
            recipients_per_day: account.recipients_per_day,
            session_epoch: account.session_epoch,
            revocations: account.revocations,
            unlocked: account.unlocked,
            identity_reset: account.identity_reset,
            user_confirmed: account.user_confirmed,
            was_found_in_ldap: account.was_found_in_ldap,
            review: account.review.clone(),
            address_since: account.address_since,
            shared: account.shared,
            second_factor: account.second_factor,
            scram: account.scram.clone(),
            login_networks: account.login_networks.clone(),
            has_left: account.has_left,
            is_forward_paused: account.pauses_forward(),
            is_filter_paused: account.pauses_filter(),
            withdrawn: account.withdrawn,
            phone: account.phone.clone(),
            mobile: account.mobile.clone(),
            title: account.title.clone(),
            department: account.department.clone(),
            hidden: account.hidden,
            room: account.room,
            pop3_junk: account.pop3_junk,
            on_old_server: account.on_old_server,
            password_forms: account.password_forms.clone(),
            password_origin: account.password_origin,
            has_shares_to_pause: account.has_shares_to_pause,
            given_password_ended: account.given_password_ended,
            identity: account.identity.clone().map(|identity| (identity.issuer, identity.subject)),
        }
    }
}

impl From<AccountRecord> for Account {
    fn from(record: AccountRecord) -> Self {
        Self {
            id: AccountId(record.id),
            domain: DomainId(record.domain),
            address: record.address,
            name: record.name,
            password_hash: record.password_hash.map(Secret::new),
            // Sterna 1.1 and earlier have stored a 0 as it was given.
            quota_octets: record.quota_octets.filter(|octets| *octets > 0),
            enabled: record.enabled,
            forward: record.forward,
            keep_copy: record.keep_copy,
            mail_group: MailGroup(record.mail_group),
            created: record.created,
            temporary_password: record
                .temporary_password
                .map(|(hash, expires)| TemporaryPassword { hash: Secret::new(hash), expires }),
            recipients_per_day: record.recipients_per_day,
            session_epoch: record.session_epoch,
            revocations: record.revocations,
            unlocked: record.unlocked,
            identity_reset: record.identity_reset,
            user_confirmed: record.user_confirmed,
            was_found_in_ldap: record.was_found_in_ldap,
            review: record.review,
            address_since: record.address_since,
            shared: record.shared,
            second_factor: record.second_factor,
            scram: record.scram,
            login_networks: record.login_networks,
            has_left: record.has_left,
            is_forward_chosen: record.is_filter_paused && !record.is_forward_paused,
            withdrawn: record.withdrawn,
            phone: record.phone,
            mobile: record.mobile,
            title: record.title,
            department: record.department,
            hidden: record.hidden,
            room: record.room,
            pop3_junk: record.pop3_junk,
            on_old_server: record.on_old_server,
            password_forms: record.password_forms,
            password_origin: record.password_origin,
            has_shares_to_pause: record.has_shares_to_pause,
            given_password_ended: record.given_password_ended,
            login_source: None,
            identity: record.identity.map(|(issuer, subject)| ExternalIdentity { issuer, subject }),
            login: None,
        }
    }
}

#[derive(Serialize, Deserialize)]
pub(crate) struct DeletedAccountRecord {
    id: u64,
    domain: u64,
    address: Address,
    deleted: Timestamp,
}

impl Record for DeletedAccountRecord {
    const VERSION: u8 = 1;
}

impl From<&DeletedAccount> for DeletedAccountRecord {
    fn from(deleted: &DeletedAccount) -> Self {
        Self {
            id: deleted.id.0,
            domain: deleted.domain.0,
            address: deleted.address.clone(),
            deleted: deleted.deleted,
        }
    }
}

impl From<DeletedAccountRecord> for DeletedAccount {
    fn from(record: DeletedAccountRecord) -> Self {
        Self {
            id: AccountId(record.id),
            domain: DomainId(record.domain),
            address: record.address,
            deleted: record.deleted,
        }
    }
}
