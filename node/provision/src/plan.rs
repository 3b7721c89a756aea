//! Computes the differences between two states of the directory, as steps in an order in which they can be
//! applied.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::bail;
use serde::Serialize;
use serde_json::{Map, Value};
use sterna_storage_types::DomainName;

use super::model::{AccountState, DirectoryState, DomainState, GroupState, SettingsState};

/// The kind of object that a step changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[allow(missing_docs, reason = "each is a table of the directory's state")]
pub enum Kind {
    Config,
    Settings,
    Domain,
    DomainAlias,
    Account,
    Alias,
    /// The targets that may send as an alias.
    AliasSenders,
    Group,
}

impl Kind {
    /// Returns its name in messages and in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Config => "config",
            Self::Settings => "settings",
            Self::Domain => "domain",
            Self::DomainAlias => "domain alias",
            Self::Account => "account",
            Self::Alias => "alias",
            Self::AliasSenders => "alias senders",
            Self::Group => "group",
        }
    }
}

/// What a step does. The last four occur only in plans for a source, which knows its objects by id.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    /// Creates the object.
    Create,
    /// Changes fields of the object.
    Change,
    /// Deletes the object.
    Delete,
    /// Links an existing object to an entry of the source.
    Adopt,
    /// Gives the object a new address.
    Rename,
    /// Disables the account, and revokes its sessions and credentials.
    Suspend,
    /// Enables the account.
    Resume,
}

impl Action {
    /// Returns its name in messages and in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Create => "create",
            Self::Change => "change",
            Self::Delete => "delete",
            Self::Adopt => "adopt",
            Self::Rename => "rename",
            Self::Suspend => "suspend",
            Self::Resume => "resume",
        }
    }
}

/// One object to create, change or delete.
#[derive(Debug, Clone, PartialEq)]
pub struct Step {
    /// What happens.
    pub action: Action,
    /// The kind of object.
    pub kind: Kind,
    /// Address or name of the object after the step.
    pub name: String,
    /// The fields that change.
    pub fields: Vec<Difference>,
}

impl Step {
    /// Returns a step without fields.
    pub fn plain(action: Action, kind: Kind, name: &impl ToString) -> Self {
        Self { action, kind, name: name.to_string(), fields: Vec::new() }
    }
}

/// A field that changes. For a new object, `old` is the default.
#[derive(Debug, Clone, PartialEq)]
pub struct Difference {
    /// Name of the field in the API.
    pub name: String,
    /// The present value.
    pub old: Value,
    /// The wanted value.
    pub new: Value,
}

/// Which kinds of objects to delete if the file does not list them.
#[derive(Debug, Clone, Copy, Default)]
pub struct Removal {
    /// Aliases, groups and domain aliases.
    pub addresses: bool,
    /// Accounts, with their mail.
    pub accounts: bool,
}

/// Returns the steps that turn `current` into `wanted`. Also returns how many accounts are kept although
/// `wanted` does not list them.
pub fn plan(
    current: &DirectoryState,
    wanted: &DirectoryState,
    removal: Removal,
) -> anyhow::Result<(Vec<Step>, usize)> {
    check_not_renamed(current, wanted)?;
    let is_complete = |domain: &DomainName| wanted.domains.contains_key(domain);
    let mut steps = Vec::new();
    // Deletions come first, because a later step may reuse a deleted object's address.
    if removal.addresses {
        let aliases = current.aliases.keys().filter(|address| is_complete(address.domain()));
        delete(Kind::Alias, aliases, &wanted.aliases, &mut steps);
        let groups = current.groups.keys().filter(|address| is_complete(address.domain()));
        delete(Kind::Group, groups, &wanted.groups, &mut steps);
        let names = current.domain_aliases.iter().filter(|(_, target)| is_complete(target));
        delete(Kind::DomainAlias, names.map(|(name, _)| name), &wanted.domain_aliases, &mut steps);
    }
    let accounts = current.accounts.keys().filter(|address| is_complete(address.domain()));
    let mut kept = Vec::new();
    delete(Kind::Account, accounts, &wanted.accounts, if removal.accounts { &mut steps } else { &mut kept });

    let domain = fields(&DomainState::default())?;
    compare(Kind::Domain, &domain, &current.domains, &wanted.domains, &mut steps)?;
    compare(
        Kind::DomainAlias,
        &Map::new(),
        &targets(&current.domain_aliases),
        &targets(&wanted.domain_aliases),
        &mut steps,
    )?;
    compare_addresses(current, wanted, &mut steps)?;
    if let Some(settings) = &wanted.settings {
        let current = BTreeMap::from([("", current.settings.clone().unwrap_or_default())]);
        let default = fields(&SettingsState::default())?;
        compare(Kind::Settings, &default, &current, &BTreeMap::from([("", settings.clone())]), &mut steps)?;
    }
    Ok((steps, kept.len()))
}

/// Returns the steps that turn the accounts, groups and aliases of `current` into those of `wanted`. Only aliases
/// are deleted.
pub(crate) fn address_steps(current: &DirectoryState, wanted: &DirectoryState) -> anyhow::Result<Vec<Step>> {
    let mut steps = Vec::new();
    delete(Kind::Alias, current.aliases.keys(), &wanted.aliases, &mut steps);
    compare_addresses(current, wanted, &mut steps)?;
    Ok(steps)
}

fn compare_addresses(
    current: &DirectoryState,
    wanted: &DirectoryState,
    steps: &mut Vec<Step>,
) -> anyhow::Result<()> {
    let account = fields(&AccountState::default())?;
    compare(Kind::Account, &account, &current.accounts, &wanted.accounts, steps)?;
    let group = fields(&GroupState::default())?;
    compare(Kind::Group, &group, &current.groups, &wanted.groups, steps)?;
    compare(Kind::Alias, &Map::new(), &targets(&current.aliases), &targets(&wanted.aliases), steps)?;
    let [now, later] = [current, wanted].map(|state| targets(&state.alias_senders));
    compare(Kind::AliasSenders, &Map::new(), &now, &later, steps)
}

/// Fails if the files list a renamed account under its old address. Applying the files would create an empty
/// account, and might delete the renamed account.
fn check_not_renamed(current: &DirectoryState, wanted: &DirectoryState) -> anyhow::Result<()> {
    for old in wanted.accounts.keys() {
        if let Some(targets) = current.aliases.get(old)
            && let (Some(new), 1) = (targets.first(), targets.len())
            && current.accounts.contains_key(new)
            && !wanted.accounts.contains_key(new)
        {
            bail!(
                "{old} is an alias of the account {new}, which is not in the files: if it was renamed, \
                 rename it in the files too; otherwise delete the alias first"
            );
        }
    }
    Ok(())
}

/// Returns the fields of one object in the state, under the names that the API uses.
pub fn fields(state: &impl Serialize) -> anyhow::Result<Map<String, Value>> {
    match serde_json::to_value(state)? {
        Value::Object(fields) => Ok(fields),
        other => bail!("{other} has no fields"),
    }
}

/// Returns the domains that a state mentions.
pub fn domains(state: &DirectoryState) -> BTreeSet<DomainName> {
    let addresses = state.accounts.keys().chain(state.aliases.keys()).chain(state.groups.keys());
    let of_addresses = addresses.chain(state.alias_senders.keys()).map(|address| address.domain());
    let names = state.domains.keys().chain(state.domain_aliases.keys()).chain(state.domain_aliases.values());
    names.chain(of_addresses).cloned().collect()
}

/// Wraps each value in a map with the single field `targets`, so that it can be compared like other objects.
fn targets<K: Ord + Clone, T: Serialize>(
    entries: &BTreeMap<K, T>,
) -> BTreeMap<K, BTreeMap<&'static str, &T>> {
    entries.iter().map(|(name, value)| (name.clone(), BTreeMap::from([("targets", value)]))).collect()
}

/// Returns the text by which the values of a field are compared. Case is ignored in addresses, domains and keywords
/// such as `junk`, but not in texts that people read.
pub(crate) fn comparable(field: &str, value: &Value) -> String {
    match field {
        "name" | "phone" | "mobile" | "title" | "department" | "display_name" | "footer" => value.to_string(),
        _ => value.to_string().to_lowercase(),
    }
}

/// Returns whether a field keeps its value if a state lacks it.
pub(crate) fn is_kept_if_absent(field: &str) -> bool {
    match field {
        // The default domain can be replaced, but not removed.
        "default_domain" => true,
        // The server gives them their initial values, and a stored object may have had other ones.
        "phishing_checks" | "quarantine_digest" | "hold_executables" | "senders" | "role.mail_access" => true,
        // A move changes them while the files stay the same.
        "on_old_server" | "new_accounts_on_old_server" | "new_accounts_here" => true,
        _ => false,
    }
}

fn delete<'k, K: Ord + ToString + 'k, T>(
    kind: Kind,
    current: impl Iterator<Item = &'k K>,
    wanted: &BTreeMap<K, T>,
    steps: &mut Vec<Step>,
) {
    let missing = current.filter(|name| !wanted.contains_key(name));
    steps.extend(missing.map(|name| Step::plain(Action::Delete, kind, name)));
}

fn compare<K: Ord + ToString, T: Serialize, U: Serialize>(
    kind: Kind,
    default: &Map<String, Value>,
    current: &BTreeMap<K, T>,
    wanted: &BTreeMap<K, U>,
    steps: &mut Vec<Step>,
) -> anyhow::Result<()> {
    for (name, wanted) in wanted {
        let current = current.get(name);
        let old = current.map_or_else(|| Ok(default.clone()), fields)?;
        let action = if current.is_some() { Action::Change } else { Action::Create };
        let is_kept = |field: &str, new: &Value| match (action, field) {
            // The password hash is applied only to new accounts.
            (Action::Change, "password_hash") => true,
            _ => new.is_null() && is_kept_if_absent(field),
        };
        let mut changed = Vec::new();
        for (field, mut new) in fields(wanted)? {
            let old = old.get(&field).cloned().unwrap_or_default();
            // A role that does not state this right keeps it, or begins without it.
            if field == "role" && new["mail_access"].is_null() && !old["mail_access"].is_null() {
                new["mail_access"] = old["mail_access"].clone();
            }
            if old != new && comparable(&field, &old) != comparable(&field, &new) && !is_kept(&field, &new) {
                changed.push(Difference { name: field, old, new });
            }
        }
        if action == Action::Change && changed.iter().any(|field| kind == Kind::Group && field.name == "list")
        {
            bail!(
                "{}: a group cannot become a mailing list, nor the reverse: delete it first",
                name.to_string()
            );
        }
        if action == Action::Create || !changed.is_empty() {
            steps.push(Step { action, kind, name: name.to_string(), fields: changed });
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn state(text: &str) -> DirectoryState {
        toml::from_str(text).expect("valid")
    }

    fn shown(steps: &[Step]) -> Vec<String> {
        let line = |step: &Step| {
            let fields: Vec<_> = step.fields.iter().map(|field| field.name.as_str()).collect();
            format!("{} {} {} {fields:?}", step.action.as_str(), step.kind.as_str(), step.name)
        };
        steps.iter().map(line).collect()
    }

    #[test]
    fn files_from_before_rename_are_refused() {
        let current =
            state("[accounts.\"anna@a.example\"]\n[aliases]\n\"ann@a.example\" = [\"anna@a.example\"]");
        let wanted = state("[domains.\"a.example\"]\n[accounts.\"ann@a.example\"]");
        let error =
            plan(&current, &wanted, Removal { addresses: true, accounts: true }).expect_err("refused");
        assert!(error.to_string().contains("if it was renamed"), "{error}");
    }

    #[test]
    fn absent_senders_and_mail_access_stay() {
        let text = |right: &str, senders: &str| {
            let role = format!("[accounts.\"ann@a.example\".role]\nserver = true\n{right}\n");
            state(&format!("{role}[groups.\"all@a.example\"]\n{senders}"))
        };
        let current = text("mail_access = true", "senders = \"anyone\"");
        let steps = |wanted| shown(&plan(&current, &wanted, Removal::default()).expect("a plan").0);
        assert_eq!(steps(text("", "")), [""; 0]);
        assert_eq!(
            steps(text("mail_access = false", "senders = \"domain\"")),
            ["change account ann@a.example [\"role\"]", "change group all@a.example [\"senders\"]"]
        );
    }

    #[test]
    fn only_differences_are_applied() {
        let current = state(
            r#"
            [domains."a.example"]
            catch_all = "ann@a.example"
            [accounts."ann@a.example"]
            name = "Ann"
            [accounts."old@a.example"]
            [aliases]
            "bob@a.example" = ["ann@a.example"]
            "x@b.example" = ["ann@a.example"]
            "#,
        );
        let wanted = state(
            r#"
            [domains."a.example"]
            [accounts."Ann@a.example"]
            name = "Ann"
            password_hash = "ignored"
            [accounts."bob@a.example"]
            "#,
        );
        let removal = Removal { addresses: true, accounts: false };
        let (steps, kept) = plan(&current, &wanted, removal).expect("a plan");
        let expected = [
            "delete alias bob@a.example []",
            "change domain a.example [\"catch_all\"]",
            "create account bob@a.example []",
        ];
        assert_eq!((shown(&steps), kept), (expected.map(str::to_owned).to_vec(), 1));
        let (steps, _) = plan(&current, &wanted, Removal { accounts: true, ..removal }).expect("a plan");
        assert_eq!(shown(&steps)[1], "delete account old@a.example []");
        assert_eq!(plan(&current, &current, removal).expect("a plan"), (Vec::new(), 0));
    }

    #[test]
    fn group_stays_group() {
        let group = "[groups.\"team@a.example\"]\nowners = [\"ann@a.example\"]\n";
        let list = state(&format!("{group}list = true"));
        let error = plan(&state(group), &list, Removal::default()).expect_err("refused").to_string();
        assert!(error.contains("delete it first"), "{error}");
    }
}
