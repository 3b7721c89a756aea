//! `[login.ldap.sync]`: which entries of an LDAP directory become accounts and groups.

use serde::Deserialize;
use sterna_gateway_login::{LdapConfig, PasswordSource, is_ldap_filter};
use sterna_storage_directory::GroupSenders;

/// Longest name of a source, in characters.
const NAME_CHARACTERS: usize = 40;

/// Returns the local parts that speak for a domain: those that get reports about it (RFC 2142 §4 and §5), and those
/// to which certificate authorities send their challenges.
pub(super) fn reserved_names() -> Vec<String> {
    [
        "abuse",
        "admin",
        "administrator",
        "hostmaster",
        "mailer-daemon",
        "noc",
        "postmaster",
        "security",
        "webmaster",
    ]
    .map(str::to_owned)
    .to_vec()
}

/// The settings of a sync.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct LdapSyncSection {
    /// Name of the source. The links of its accounts are stored under this name.
    pub name: String,
    /// Time between two runs; 0: only on command.
    pub interval_seconds: u64,
    /// Share of the source's accounts that a run may change without approval.
    pub max_changes_percent: u8,
    /// Base DN of the search for users; empty: `search_base`.
    pub user_base: String,
    /// Filter of the search for users.
    pub user_filter: String,
    /// Attributes with the stable id. The first that an entry has counts.
    pub id_attributes: Vec<String>,
    /// Attribute with the address. Further values are aliases.
    pub address_attribute: String,
    /// Attributes with the name. The first that an entry has counts.
    pub name_attributes: Vec<String>,
    /// Attributes with aliases.
    pub alias_attributes: Vec<String>,
    /// Attributes with the telephone number at work. The first that an entry has counts.
    pub phone_attributes: Vec<String>,
    /// Attributes with the mobile number. The first that an entry has counts.
    pub mobile_attributes: Vec<String>,
    /// Attributes with the job title. The first that an entry has counts.
    pub title_attributes: Vec<String>,
    /// Attributes with the department. The first that an entry has counts.
    pub department_attributes: Vec<String>,
    /// Whether groups are synced.
    pub groups: bool,
    /// Base DN of the search for groups; empty: `user_base`.
    pub group_base: String,
    /// Filter of the search for groups.
    pub group_filter: String,
    /// Address of a group that has none, with `{cn}` for its name; empty: such a group is left out.
    pub group_address: String,
    /// Which senders may write to groups whose entries do not say so. If it is not set, that depends on the age of
    /// the source, and existing groups stay as they are.
    pub group_senders: Option<GroupSenders>,
    /// Local parts that the sync gives to no user or group.
    pub reserved_names: Vec<String>,
    /// Whether a user that looks like one of Active Directory must have `userAccountControl`.
    pub needs_account_control: bool,
}

impl Default for LdapSyncSection {
    fn default() -> Self {
        let texts = |texts: &[&str]| -> Vec<String> { texts.iter().map(|text| (*text).to_owned()).collect() };
        Self {
            name: "ldap".into(),
            interval_seconds: 300,
            max_changes_percent: 10,
            user_base: String::new(),
            // The number selects the users of Active Directory, without contacts and computers.
            user_filter: "(&(mail=*)(|(objectClass=inetOrgPerson)(sAMAccountType=805306368)))".into(),
            id_attributes: texts(&["objectGUID", "entryUUID", "nsUniqueId"]),
            address_attribute: "mail".into(),
            name_attributes: texts(&["displayName", "cn"]),
            alias_attributes: texts(&["proxyAddresses", "mailAlternateAddress", "mailLocalAddress"]),
            phone_attributes: texts(&["telephoneNumber"]),
            mobile_attributes: texts(&["mobile"]),
            title_attributes: texts(&["title"]),
            department_attributes: texts(&["department"]),
            groups: true,
            group_base: String::new(),
            group_filter: "(|(objectClass=group)(objectClass=groupOfNames)(objectClass=groupOfUniqueNames)\
                           (objectClass=posixGroup))"
                .into(),
            group_address: String::new(),
            group_senders: None,
            reserved_names: reserved_names(),
            needs_account_control: true,
        }
    }
}

impl LdapSyncSection {
    /// Fills in the base DNs, and checks the settings.
    pub(super) fn completed(mut self, search_base: Option<&str>) -> Result<Self, String> {
        if self.user_base.is_empty() {
            self.user_base = search_base.ok_or("sync needs user_base, or search_base")?.to_owned();
        }
        if self.group_base.is_empty() {
            self.group_base.clone_from(&self.user_base);
        }
        let is_plain = |octet: u8| octet.is_ascii_alphanumeric() || b"-_".contains(&octet);
        if !(1..=NAME_CHARACTERS).contains(&self.name.len()) || !self.name.bytes().all(is_plain) {
            return Err(format!("sync.name must have 1 to {NAME_CHARACTERS} letters, digits, `-` or `_`"));
        }
        if let Some(wrong) =
            [&self.user_filter, &self.group_filter].into_iter().find(|one| !is_ldap_filter(one))
        {
            return Err(format!("{wrong:?} is not an LDAP filter such as \"(objectClass=person)\""));
        }
        if self.max_changes_percent > 100 {
            return Err("sync.max_changes_percent must be at most 100".into());
        }
        if self.id_attributes.is_empty() {
            return Err("sync.id_attributes is empty: name one that never changes, such as entryUUID".into());
        }
        if !self.group_address.is_empty() && !self.group_address.contains("{cn}") {
            return Err("sync.group_address must contain {cn}, as in \"{cn}@example.org\"".into());
        }
        Ok(self)
    }
}

/// An LDAP directory that accounts follow.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LdapSource {
    /// Its servers and domains.
    pub connection: LdapConfig,
    /// DN to bind as, and its password.
    pub reader: Option<(String, PasswordSource)>,
    /// What is synced, and when.
    pub sync: LdapSyncSection,
}
