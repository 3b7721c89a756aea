//! The content of the file that `sterna apply` reads. Fields are named as in the API. An absent field has its
//! default value, or is `None` if it has no fixed default.

#![allow(missing_docs, reason = "each field is the API's field of the same name")]

use std::collections::{BTreeMap, BTreeSet};

use serde::de::IgnoredAny;
use serde::{Deserialize, Deserializer, Serialize};
use sterna_gateway_login::login_networks;
use sterna_node_api::setting_forms::{self, Form};
use sterna_node_api::{RoleView, TypedAddress};
use sterna_storage_directory::{
    AccountDefaults, DomainDefaults, GroupSenders, SendAs, account_settings, domain_settings,
};
use sterna_storage_types::DomainName;

/// The directory of domains and accounts, or a part of it.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct DirectoryState {
    /// The cluster's settings are no part of the directory, and are read separately.
    #[serde(skip_serializing)]
    pub config: Option<IgnoredAny>,
    pub settings: Option<SettingsState>,
    pub domains: BTreeMap<DomainName, DomainState>,
    /// The domain that each domain alias refers to.
    pub domain_aliases: BTreeMap<DomainName, DomainName>,
    pub accounts: BTreeMap<TypedAddress, AccountState>,
    /// The targets of each alias.
    pub aliases: BTreeMap<TypedAddress, BTreeSet<TypedAddress>>,
    /// The targets that may send as an alias.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub alias_senders: BTreeMap<TypedAddress, BTreeSet<TypedAddress>>,
    pub groups: BTreeMap<TypedAddress, GroupState>,
    /// Only in an export: the `on_old_server` of each account at that time. A value that still equals it has not been
    /// edited, and does not switch an existing account.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub exported_on_old_server: BTreeMap<TypedAddress, bool>,
    /// Only in an export: what its installation had. Several files can each have one.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub exported_from: Vec<Origin>,
}

/// What the installation of an export had, as digests. An entry whose address is edited therefore counts as new.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Origin {
    /// The name of each domain with the time of its creation, which no other installation has.
    pub domains: BTreeSet<String>,
    /// The address of each account.
    pub accounts: BTreeSet<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SettingsState {
    pub default_domain: Option<DomainName>,
    pub postmaster: Option<TypedAddress>,
}

/// Declares the state of a domain or an account: a field for each row of its settings, then the given fields.
macro_rules! state_with_settings {
    (
        $state:ident, $defaults:ident,
        $([$(
            $(#[doc = $doc:tt])+ $(#[view $view:tt])? $(#[change $change:tt])? $(#[file $file:tt])?
            $name:ident $(in $field:ident)?: $type:ty $(as $form:ident)? { $($rest:tt)* }
        )*])*
        { $($(#[doc = $own_doc:tt])* $own:ident: $own_type:ty,)* }
    ) => {
        #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
        #[serde(default, deny_unknown_fields)]
        pub struct $state {
            $($($(#[serde $file])? pub $name: <$type as Form<$(setting_forms::$form)?>>::Filed,)*)*
            $($(#[doc = $own_doc])* pub $own: $own_type,)*
        }

        impl Default for $state {
            fn default() -> Self {
                Self {
                    $($($name: <$type as Form<$(setting_forms::$form)?>>::filed(&$defaults::$name()),)*)*
                    $($own: Default::default(),)*
                }
            }
        }
    };
}

macro_rules! declare_domain_state {
    ($basics:tt $spam:tt $rules:tt $tls:tt $relay:tt $accounts:tt $mail:tt $newest:tt) => {
        state_with_settings! {
            DomainState, DomainDefaults, $basics $spam $rules $tls $accounts $mail $newest $relay
            {
                /// Recipients of a domain that relays its mail.
                recipients: BTreeSet<TypedAddress>,
            }
        }
    };
}
domain_settings!(declare_domain_state);

macro_rules! declare_account_state {
    ($name:tt $enabled:tt $quota:tt $forwarding:tt $shared:tt $limit:tt $newest:tt) => {
        state_with_settings! {
            AccountState, AccountDefaults, $name $enabled $quota $forwarding $limit $newest $shared
            {
                role: Role,
                /// The hash of the initial password. It is used only when the account is created. After that, the
                /// user manages the password.
                password_hash: Option<String>,
            }
        }
    };
}
account_settings!(declare_account_state);

/// Reads networks in the form in which the server returns them, so that an unchanged file changes nothing.
fn stored_networks<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<String>, D::Error> {
    login_networks::normalize(&Vec::<String>::deserialize(deserializer)?).map_err(serde::de::Error::custom)
}

/// Reads a limit, for which 0 means that there is none.
fn zero_is_none<'de, D, T>(deserializer: D) -> Result<Option<T>, D::Error>
where
    D: Deserializer<'de>,
    T: Deserialize<'de> + Copy + Into<u64>,
{
    Ok(Option::<T>::deserialize(deserializer)?.filter(|limit| (*limit).into() > 0))
}

/// What an account may administer.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Role {
    pub server: bool,
    pub domains: BTreeSet<DomainName>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mail_access: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub limited: Option<sterna_node_api::LimitedView>,
}

impl Role {
    /// Drops `mail_access` from a role that administers nothing, as the server does.
    #[must_use]
    pub fn normalized(&self) -> Self {
        if self.server || !self.domains.is_empty() {
            self.clone()
        } else {
            Self { mail_access: None, ..self.clone() }
        }
    }
}

impl From<RoleView> for Role {
    fn from(RoleView { server, domains, mail_access, limited }: RoleView) -> Self {
        Self { server, domains: domains.into_iter().collect(), mail_access, limited }.normalized()
    }
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct GroupState {
    pub name: String,
    pub list: bool,
    pub owners: BTreeSet<TypedAddress>,
    pub senders: Option<GroupSenders>,
    pub named_senders: BTreeSet<TypedAddress>,
    pub send_as: SendAs,
    pub hidden: bool,
    pub members: BTreeSet<TypedAddress>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn absent_setting_has_declared_default() {
        let domain: DomainState = toml::from_str("quota_octets = \"5GB\"").expect("valid");
        assert_eq!(domain.quota_octets.map(u64::from), Some(5_000_000_000));
        assert_eq!((domain.trash_days, domain.quarantine_days), (Some(30), 14));
        assert!(domain.enabled && domain.external_forwarding && !domain.any_recipient);
        assert_eq!(toml::from_str::<DomainState>("trash_days = 0").expect("valid").trash_days, None);
        let account: AccountState = toml::from_str("").expect("valid");
        assert!(
            account.enabled && account.keep_copy && account.role.mail_access.is_none() && !account.shared
        );
        let exported = serde_json::to_value(&account.role).expect("JSON");
        assert_eq!(exported.get("mail_access"), None, "1.1 refuses null");
    }
}
