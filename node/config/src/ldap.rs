//! `[[login.ldap]]`: LDAP directories that check passwords. Settings that contradict each other are refused
//! when the table is read.

use std::path::PathBuf;

use serde::Deserialize;
use sterna_gateway_login::{InlinePassword, LdapConfig, LdapIds, LdapUser, PasswordSource};
use sterna_storage_types::DomainName;

use super::ldap_sync::{LdapSource, LdapSyncSection};

/// A validated `[[login.ldap]]` table.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(try_from = "LdapTable")]
pub struct LdapSection {
    config: LdapConfig,
    /// DN to bind as for searches, and its password.
    reader: Option<(String, PasswordSource)>,
    sync: Option<LdapSyncSection>,
}

/// The table as written in the file, before validation.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct LdapTable {
    #[serde(default)]
    domains: Vec<DomainName>,
    servers: Vec<String>,
    #[serde(default)]
    tls: TlsSetting,
    authority: Option<PathBuf>,
    user: Option<String>,
    search_base: Option<String>,
    search_filter: Option<String>,
    search_login: Option<String>,
    search_password: Option<InlinePassword>,
    search_password_file: Option<PathBuf>,
    hash_attribute: Option<String>,
    sync: Option<LdapSyncSection>,
}

/// The setting `tls` of an LDAP directory.
#[derive(Debug, Clone, Copy, PartialEq, Default, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum TlsSetting {
    #[default]
    Required,
    Off,
}

impl LdapSection {
    /// Returns the settings for the gateway.
    pub(super) fn ldap_config(&self) -> LdapConfig {
        self.config.clone()
    }

    /// Keeps the directory for logins only.
    pub(super) fn stop_sync(&mut self) {
        self.sync = None;
    }

    /// Returns the directory as a source of accounts, if it has a `sync` table.
    pub fn source(&self) -> Option<LdapSource> {
        Some(LdapSource {
            connection: self.config.clone(),
            reader: self.reader.clone(),
            sync: self.sync.clone()?,
        })
    }

    /// Returns the file with the bind password for LDAP searches, if one is configured.
    pub(super) fn password_file(&self) -> Option<PathBuf> {
        self.reader.as_ref()?.1.file()
    }

    /// Returns the paths in the table.
    pub(super) fn paths(&mut self) -> impl Iterator<Item = &mut PathBuf> {
        let reader = match &mut self.config.user {
            LdapUser::Search { reader, .. } => reader.as_mut(),
            LdapUser::Name(_) => None,
        };
        let for_ids = self.config.ids.as_mut().and_then(|ids| ids.reader.as_mut());
        let readers = self.reader.iter_mut().chain(reader).chain(for_ids);
        readers.filter_map(|(_, password)| password.file_mut()).chain(&mut self.config.authority)
    }

    fn warning(&self) -> Option<String> {
        let plain =
            self.config.servers.iter().find(|server| server.starts_with("ldap:") && !self.config.starttls)?;
        Some(format!("login.ldap sends passwords to {plain} without TLS: remove tls = \"off\""))
    }
}

/// Returns warnings about tables that are valid but probably contain a mistake.
pub(super) fn warnings(tables: &[LdapSection]) -> Vec<String> {
    tables.iter().filter_map(LdapSection::warning).collect()
}

/// Returns a name that two `sync` tables have.
pub(super) fn repeated_source(tables: &[LdapSection]) -> Option<&str> {
    let mut seen = std::collections::HashSet::new();
    tables
        .iter()
        .filter_map(|table| Some(table.sync.as_ref()?.name.as_str()))
        .find(|name| !seen.insert(*name))
}

impl TryFrom<LdapTable> for LdapSection {
    type Error = String;

    fn try_from(table: LdapTable) -> Result<Self, Self::Error> {
        let user = user(&table)?;
        let reader = reader(&table)?;
        let LdapTable { domains, servers, tls, authority, search_base, sync, .. } = table;
        let sync = sync.map(|sync| sync.completed(search_base.as_deref())).transpose()?;
        if sync.is_some() && domains.is_empty() {
            return Err("sync needs domains: name those whose accounts follow this directory".into());
        }
        if servers.is_empty() {
            return Err("servers is empty: name at least one, as in \"ldaps://dc1.example.org\"".into());
        }
        if let Some(wrong) = servers.iter().find(|server| !is_url(server)) {
            return Err(format!(
                "{wrong:?} is not an LDAP URL: write ldaps://HOST or ldap://HOST, with :PORT if needed"
            ));
        }
        let ids = sync.as_ref().map(|sync| LdapIds {
            source: sync.name.clone(),
            attributes: sync.id_attributes.clone(),
            base: sync.user_base.clone(),
            reader: reader.clone(),
        });
        let config =
            LdapConfig { ids, domains, servers, starttls: tls == TlsSetting::Required, authority, user };
        Ok(Self { config, reader, sync })
    }
}

/// Returns whether a name, filter or query has a placeholder for the user.
pub(super) fn names_user(text: &str) -> bool {
    text.contains("{address}") || text.contains("{local}")
}

fn is_url(text: &str) -> bool {
    let rest = text.strip_prefix("ldaps://").or_else(|| text.strip_prefix("ldap://"));
    rest.is_some_and(|host| !host.is_empty() && !host.contains(['/', '@', ' ', '?']))
}

fn reader(table: &LdapTable) -> Result<Option<(String, PasswordSource)>, String> {
    let LdapTable { search_login, search_password: inline, search_password_file: file, .. } = table;
    match (search_login, PasswordSource::either("search_password", inline.as_ref(), file.as_ref())?) {
        (Some(name), Some(password)) => Ok(Some((name.clone(), password))),
        (None, None) => Ok(None),
        _ => Err("set both search_login and search_password (or search_password_file), or neither".into()),
    }
}

fn user(table: &LdapTable) -> Result<LdapUser, String> {
    let LdapTable { user, search_base, search_filter, .. } = table;
    let has_reader = table.search_login.is_some()
        || table.search_password.is_some()
        || table.search_password_file.is_some();
    let hash_attribute = table.hash_attribute.clone();
    match (user, search_base, search_filter) {
        (Some(_), ..) if hash_attribute.is_some() => {
            Err("hash_attribute needs search_base and search_filter in place of user".into())
        }
        (Some(user), None, None) if table.sync.is_some() || !has_reader => match names_user(user) {
            true => Ok(LdapUser::Name(user.clone())),
            false => Err("user must contain {address} or {local}, which stand for the user's address".into()),
        },
        (Some(_), ..) => {
            Err("the setting user cannot be combined with the search_* settings: remove one or the other"
                .into())
        }
        (None, Some(base), Some(filter)) => {
            if !names_user(filter) || !filter.starts_with('(') || !filter.ends_with(')') {
                return Err(
                    "search_filter must be a filter with {address} or {local}, as in \"(mail={address})\""
                        .into(),
                );
            }
            let reader = reader(table)?;
            Ok(LdapUser::Search { base: base.clone(), filter: filter.clone(), reader, hash_attribute })
        }
        _ => Err("set user, or search_base and search_filter, to locate users in the LDAP directory".into()),
    }
}
