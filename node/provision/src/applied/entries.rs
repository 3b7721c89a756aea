//! Decides for each entry of the files whether its object is created, changed or left alone.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, bail};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use sterna_node_api::TypedAddress;
use sterna_node_api::byte_size::FileQuota;
use sterna_storage_directory::{Account, Domain, NeedsMailAccess, Setting};
use sterna_storage_types::DomainName;

use super::fields::{Entry, Field, Mode};
use super::fingerprints::{EXISTED, Fingerprints, KNOWN, WAS_ACCOUNT, entry_prefix, set_of};
use super::statements::Statements;
use crate::model::{AccountState, DirectoryState, DomainState, GroupState, SettingsState};
use crate::plan::{Action, Kind, Removal, Step};

/// What a run of `sterna apply` knows.
#[derive(Clone, Copy)]
pub struct Run<'a> {
    /// The content of the files.
    pub files: &'a DirectoryState,
    /// The fields that they state.
    pub statements: &'a Statements,
    /// What the server has.
    pub found: &'a DirectoryState,
    /// The addresses of the accounts that can be undeleted.
    pub deleted: &'a BTreeSet<TypedAddress>,
    /// The addresses of the accounts that this server had when the files were exported.
    pub exported: &'a BTreeSet<TypedAddress>,
    /// What was last applied.
    pub last: &'a Fingerprints,
    /// Whether all fields of the entries get the files' values.
    pub force: bool,
    /// What is deleted if the files do not list it.
    pub removal: Removal,
}

/// What a run is to do.
pub struct Decision {
    /// The entries as they are to be afterwards.
    pub target: DirectoryState,
    /// The differences from the files that stay, as the steps that would end them.
    pub drift: Vec<Step>,
    /// The record before the first change. A run that starts from it makes the changes that are still missing.
    pub before: Fingerprints,
    /// The record once all changes are made.
    pub after: Fingerprints,
}

impl Run<'_> {
    /// Decides what to change. Fails if a renamed account might be pruned.
    pub fn decide(self) -> anyhow::Result<Decision> {
        let Self { files, found, .. } = self;
        let mut records =
            Records { run: self, drift: Vec::new(), before: self.last.clone(), after: self.last.clone() };
        let [settings, found_settings] = [files, found].map(|state| {
            state.settings.iter().map(|settings| ("", settings.clone())).collect::<BTreeMap<_, _>>()
        });
        let domains = records.table(Kind::Domain, &files.domains, &found.domains)?;
        let default_quota = |address: &TypedAddress| {
            let domain = domains.get(address.domain()).or(found.domains.get(address.domain()));
            domain.and_then(|domain| domain.default_quota_octets)
        };
        // In a file, an absent quota is the default of the domain, and 0 is no limit.
        let mut accounts = files.accounts.clone();
        for (address, account) in &mut accounts {
            account.quota_octets =
                account.quota_octets.or(default_quota(address)).filter(|quota| quota.0 > 0);
        }
        let mut accounts = records.table(Kind::Account, &accounts, &found.accounts)?;
        for (address, account) in
            accounts.iter_mut().filter(|(address, _)| !found.accounts.contains_key(*address))
        {
            // The server would give it the default.
            account.quota_octets = account.quota_octets.or(default_quota(address).map(|_| FileQuota(0)));
        }
        let mut target = DirectoryState {
            settings: records.table(Kind::Settings, &settings, &found_settings)?.into_values().next(),
            domains,
            domain_aliases: records.table(Kind::DomainAlias, &files.domain_aliases, &found.domain_aliases)?,
            accounts,
            aliases: records.table(Kind::Alias, &files.aliases, &found.aliases)?,
            alias_senders: records.table(Kind::AliasSenders, &files.alias_senders, &found.alias_senders)?,
            groups: records.table(Kind::Group, &files.groups, &found.groups)?,
            ..DirectoryState::default()
        };
        for account in target.accounts.values_mut() {
            account.role = account.role.normalized();
        }
        self.protect_renamed(&mut target)?;
        if self.removal.addresses {
            records.forget_pruned();
        }
        Ok(Decision { target, drift: records.drift, before: records.before, after: records.after })
    }

    fn is_complete(self, domain: &DomainName) -> bool {
        self.files.domains.contains_key(domain)
    }

    /// Keeps a renamed account, and the alias at its old address, from being pruned while the files have that address.
    fn protect_renamed(self, target: &mut DirectoryState) -> anyhow::Result<()> {
        let mut in_complete = self.found.accounts.keys().filter(|address| self.is_complete(address.domain()));
        let prunes =
            self.removal.accounts && in_complete.any(|address| !self.files.accounts.contains_key(address));
        for address in self.files.accounts.keys().filter(|address| !target.accounts.contains_key(*address)) {
            let alias = self.found.aliases.get(address);
            if prunes && (alias.is_some() || !self.deleted.contains(address)) {
                bail!(
                    "nothing is changed: {address} was deleted or renamed, so --prune-accounts might delete it under \
                     its new address: rename or remove its entry"
                );
            }
            if let Some(targets) = alias {
                target.aliases.insert(address.clone(), targets.clone());
            }
        }
        Ok(())
    }
}

/// The parts of a [`Decision`] to which each entry adds.
struct Records<'a> {
    run: Run<'a>,
    drift: Vec<Step>,
    before: Fingerprints,
    after: Fingerprints,
}

impl Records<'_> {
    fn table<K: Ord + Clone + ToString, T: Serialize + DeserializeOwned>(
        &mut self,
        kind: Kind,
        files: &BTreeMap<K, T>,
        found: &BTreeMap<K, T>,
    ) -> anyhow::Result<BTreeMap<K, T>> {
        let default = match kind {
            Kind::Settings => json!(SettingsState::default()),
            Kind::Domain => json!(DomainState::default()),
            Kind::Account => json!(AccountState::default()),
            Kind::Group => json!(GroupState::default()),
            Kind::Config | Kind::DomainAlias | Kind::Alias | Kind::AliasSenders => Value::Null,
        };
        let path = if default.is_null() { "targets" } else { "" };
        let mut target = BTreeMap::new();
        for (name, file) in files {
            let server = json!(found.get(name));
            let whole = Field { path, stated: None, file: &json!(file), server: &server, default: &default };
            if let Some(value) = self.entry(kind, &name.to_string(), whole)? {
                target.insert(name.clone(), serde_json::from_value(value)?);
            }
        }
        Ok(target)
    }

    /// Returns the entry as it is to be, or `None` if its object stays deleted. `whole.server` is null without one.
    fn entry(&mut self, kind: Kind, name: &str, whole: Field<'_>) -> anyhow::Result<Option<Value>> {
        let Run { statements, deleted, exported, last, force, .. } = self.run;
        let prefix = entry_prefix(kind, name);
        let statement = statements.0.get(&prefix).with_context(|| format!("no file has {name}"))?;
        let known = format!("{prefix}{KNOWN}");
        let existed = format!("{prefix}{}", if kind == Kind::Account { WAS_ACCOUNT } else { EXISTED });
        let is_missing = whole.server.is_null();
        let stays_deleted = is_missing
            && match kind {
                Kind::Account => {
                    last.has_prefix(&existed)
                        || name
                            .parse::<TypedAddress>()
                            .is_ok_and(|address| deleted.contains(&address) || exported.contains(&address))
                }
                _ => last.has_prefix(&existed) && !force,
            };
        if stays_deleted {
            self.before.insert(existed.clone());
            self.after.insert(existed);
            self.drift.push(Step::plain(Action::Create, kind, &name));
            return Ok(None);
        }
        let mode = match kind {
            _ if force || is_missing => Mode::All,
            _ if last.has_prefix(&known) => Mode::Changed,
            Kind::Settings => Mode::Fill(|_| true),
            Kind::Domain => Mode::Fill(|name| is_harmless(Domain::SETTINGS, name)),
            // Only a shared mailbox can be a room.
            Kind::Account => Mode::Fill(|name| name != "room" && is_harmless(Account::SETTINGS, name)),
            // No earlier release has applied such an entry.
            Kind::AliasSenders => Mode::All,
            Kind::Config | Kind::DomainAlias | Kind::Alias | Kind::Group => Mode::None,
        };
        let file_suffix = statement.file_suffix.as_str();
        for record in [&mut self.before, &mut self.after] {
            record.remove(&prefix, &|text| text.ends_with(file_suffix));
            record.insert(known.clone());
            record.insert(existed.clone());
        }
        let mut entry = Entry {
            prefix: &prefix,
            file_suffix,
            mode,
            last,
            before: &mut self.before,
            after: &mut self.after,
            drift: Vec::new(),
        };
        let server = if is_missing { whole.file } else { whole.server };
        let value = entry.decide(Field { stated: Some(&statement.fields), server, ..whole });
        let fields = entry.drift;
        if !fields.is_empty() {
            self.drift.push(Step { fields, ..Step::plain(Action::Change, kind, &name) });
        }
        if is_missing {
            // A creation takes several requests. If only the first succeeds, all fields must still count as changed.
            self.before.remove(&prefix, &|text| text != known);
        }
        Ok(Some(value))
    }

    /// Forgets the entries that neither the files nor the server will have, so that they count as new if they are
    /// listed again. That an account has existed is never forgotten.
    fn forget_pruned(&mut self) {
        let run = self.run;
        let mut staying: BTreeSet<String> = run.statements.0.keys().cloned().collect();
        if !run.removal.accounts {
            staying.extend(
                run.found.accounts.keys().map(|address| entry_prefix(Kind::Account, &address.to_string())),
            );
        }
        let is_forgotten = |text: &str| {
            let entry = text.split_inclusive('.').next().unwrap_or(text);
            !staying.contains(entry) && !text.ends_with(WAS_ACCOUNT)
        };
        let sets = run.files.domains.keys().map(|domain| format!("{}/", set_of(domain.as_str())));
        let aliases = run.found.domain_aliases.iter().filter(|(_, target)| run.is_complete(target));
        for prefix in sets.chain(aliases.map(|(name, _)| entry_prefix(Kind::DomainAlias, name.as_str()))) {
            self.before.remove(&prefix, &is_forgotten);
            self.after.remove(&prefix, &is_forgotten);
        }
    }
}

/// Returns whether a field is a setting that can neither reveal, change nor destroy mail. The first run sets no other
/// field, because it may have been reset to its default on purpose.
fn is_harmless(settings: &[Setting], name: &str) -> bool {
    settings.iter().any(|setting| setting.name == name && setting.needs_mail_access == NeedsMailAccess::Never)
}
