//! Reads and writes the file that describes the directory of domains and accounts. The file is TOML; JSON,
//! which other programs write, is accepted too.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use sterna_node_config::flatten;
use sterna_node_import::directory_files::utf8::read_text;
use sterna_node_mailbox::printable;
use sterna_node_provision::applied::{StatedFile, Statements};
use sterna_node_provision::model::{AccountState, DirectoryState, DomainState, GroupState};
use sterna_node_provision::plan::fields;

use crate::cli::commands::list_input::{open, parse_document};

/// The table `[config]`, which may contain secrets.
pub(super) struct ConfigTable {
    pub(super) file_name: String,
    pub(super) values: BTreeMap<String, toml::Value>,
}

#[derive(Deserialize)]
struct ConfigPart {
    config: Option<toml::Table>,
}

/// Returns the name under which a file is recorded. It lacks the folder, because each checkout of a repository can have
/// another.
pub(super) fn name_of(file: &Path) -> String {
    file.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

/// Reads several files that together describe one directory of domains and accounts.
pub(super) fn read(files: &[PathBuf]) -> anyhow::Result<(DirectoryState, Statements, Option<ConfigTable>)> {
    let mut all = DirectoryState::default();
    let mut statements = Statements::default();
    let mut table = None;
    for file in files {
        let (part, stated, ConfigPart { config }) =
            read_one(file).with_context(|| file.display().to_string())?;
        let file_name = name_of(file);
        statements.add(&file_name, stated);
        if let Some(config) = config
            && table.replace(ConfigTable { file_name, values: flatten(config) }).is_some()
        {
            bail!("{}: another file has [config] too", file.display());
        }
        if part.settings.is_some() && all.settings.is_some() {
            bail!("{}: another file has [settings] too", file.display());
        }
        all.settings = all.settings.or(part.settings);
        merge(&mut all.domains, part.domains, file)?;
        merge(&mut all.domain_aliases, part.domain_aliases, file)?;
        merge(&mut all.accounts, part.accounts, file)?;
        merge(&mut all.aliases, part.aliases, file)?;
        merge(&mut all.alias_senders, part.alias_senders, file)?;
        merge(&mut all.groups, part.groups, file)?;
        all.exported_on_old_server.extend(part.exported_on_old_server);
        all.exported_from.extend(part.exported_from);
    }
    let addresses = all.accounts.keys().chain(all.aliases.keys()).chain(all.groups.keys());
    let mut seen = std::collections::BTreeSet::new();
    if let Some(twice) = addresses.into_iter().find(|address| !seen.insert(*address)) {
        bail!("{twice} is defined twice: an address can belong to only one account, alias or group");
    }
    Ok((all, statements, table))
}

fn merge<K: Ord + ToString, T>(
    all: &mut BTreeMap<K, T>,
    part: BTreeMap<K, T>,
    file: &Path,
) -> anyhow::Result<()> {
    for (name, state) in part {
        if all.contains_key(&name) {
            bail!("{}: another file has {} too", file.display(), name.to_string());
        }
        all.insert(name, state);
    }
    Ok(())
}

fn read_one(file: &Path) -> anyhow::Result<(DirectoryState, StatedFile, ConfigPart)> {
    let text = read_text(open(file)?)?;
    let mut state: DirectoryState = parse_document(&text)?;
    if let Some((address, _)) = state.groups.iter().find(|(_, group)| group.owners.is_empty()) {
        bail!("group {address} needs owners");
    }
    for account in state.accounts.values_mut() {
        account.role = account.role.normalized();
    }
    Ok((state, parse_document(&text)?, parse_document(&text)?))
}

/// Returns the text of the file that describes `state`. Fields that have their default value are left out.
pub(super) fn write(state: &DirectoryState) -> anyhow::Result<String> {
    let mut all = fields(state)?;
    strip(&mut all, "domains", &DomainState::default())?;
    strip(&mut all, "accounts", &AccountState::default())?;
    strip(&mut all, "groups", &GroupState::default())?;
    if let Some(Value::Object(settings)) = all.get_mut("settings") {
        settings.retain(|_, value| !value.is_null());
    }
    let is_empty = |value: &Value| value.is_null() || value.as_object().is_some_and(Map::is_empty);
    all.retain(|_, table| !is_empty(table));
    Ok(escaped(toml::to_string_pretty(&all)?))
}

/// Escapes the control characters that TOML permits. A literal string has no escapes, so the text is returned
/// unchanged if escaping would change a value.
fn escaped(text: String) -> String {
    let escaped = printable::lines(&text).into_owned();
    let values = |text: &str| toml::from_str::<toml::Table>(text).ok();
    if escaped == text || values(&escaped) == values(&text) { escaped } else { text }
}

/// Removes the fields that equal the default from each entry of a table.
fn strip(all: &mut Map<String, Value>, table: &str, default: &impl Serialize) -> anyhow::Result<()> {
    let default = fields(default)?;
    let entries = all.get_mut(table).and_then(Value::as_object_mut);
    for entry in entries.into_iter().flat_map(Map::values_mut).filter_map(Value::as_object_mut) {
        entry.retain(|name, value| default.get(name) != Some(value));
        // A null `trash_days` means "never delete". It is the only null that can remain here, because in all
        // other optional fields null is the default. TOML has no null, so the value is written as 0.
        if let Some(never) = entry.get_mut("trash_days").filter(|days| days.is_null()) {
            *never = 0.into();
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    const FILE: &str = r#"
[settings]
default_domain = "a.example"

[domains."a.example"]
contact = "ann@a.example"
quota_octets = "5GB"

[domain_aliases]
"b.example" = "a.example"

[accounts."ann@a.example"]
name = "Ann Müller"
forward = ["ann@c.example"]
role = { domains = ["a.example"], mail_access = true }

[aliases]
"info@a.example" = ["ann@a.example"]

[groups."team@a.example"]
list = true
owners = ["ann@a.example"]
members = ["ann@a.example", "bob@c.example"]
"#;

    fn read_texts(texts: &[&[u8]]) -> anyhow::Result<DirectoryState> {
        let folder = tempfile::tempdir().expect("a folder");
        let write = |(number, text): (usize, &&[u8])| {
            let file = folder.path().join(format!("{number}.toml"));
            fs::write(&file, text).expect("written");
            file
        };
        read(&texts.iter().enumerate().map(write).collect::<Vec<_>>()).map(|(state, ..)| state)
    }

    #[test]
    fn written_file_reads_as_same_state() {
        let state = read_texts(&[FILE.as_bytes()]).expect("valid");
        let written = write(&state).expect("written");
        assert!(!written.contains("enabled"), "defaults are left out: {written}");
        assert_eq!(read_texts(&[written.as_bytes()]).expect("valid"), state, "{written}");
        let json = serde_json::to_vec(&state).expect("JSON");
        assert_eq!(read_texts(&[&json]).expect("valid"), state);
        let utf16: Vec<u8> = FILE.replace('\n', "\r\n").encode_utf16().flat_map(u16::to_le_bytes).collect();
        assert_eq!(read_texts(&[&[b"\xff\xfe", &utf16[..]].concat()]).expect("valid"), state);
    }

    #[test]
    fn contradictions_are_refused() {
        let error = |texts: &[&[u8]]| format!("{:#}", read_texts(texts).expect_err("wrong"));
        let ann = b"[accounts.\"ann@a.example\"]\n";
        assert!(error(&[ann, ann]).contains("another file has ann@a.example too"));
        let both = error(&[ann, b"[aliases]\n\"Ann@a.example\" = [\"b@a.example\"]"]);
        assert!(both.contains("Ann@a.example is defined twice"), "{both}");
        let typo = error(&[b"[domains.\"a.example\"]\ncatchall = \"ann@a.example\""]);
        assert!(typo.contains("line 2") && typo.contains("catch_all"), "{typo}");
        assert!(error(&[b"[config]", b"[config.smtp]"]).contains("another file has [config] too"));
        assert!(error(&[b"[groups.\"team@a.example\"]"]).contains("needs owners"));
    }
}
