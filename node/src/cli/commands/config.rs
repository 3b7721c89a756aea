//! `sterna config`

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use anyhow::{Context as _, bail, ensure};
use clap::{Args, Subcommand};
use serde::Serialize;
use serde_json::{Value, json};
use sterna_node_api::client::requests;
use sterna_node_api::{
    ConfigChange, ConfigChangedView, ConfigNodeView, ConfigRevisionView, ConfigRollback, ConfigSettingView,
    ConfigValueView, ConfigView,
};
use sterna_node_config::{ClusterValues, LiveConfig, SEALED, catalogue, flatten, typed_value};
use sterna_node_import::directory_files::utf8::read_text;

use super::list_input::{open, parse_document};
use crate::cli::api_commands::ApiCommands;
use crate::cli::output::{Column, columns, time};

/// `sterna config`
#[derive(Debug, Subcommand)]
pub enum ConfigCommand {
    /// Show values, where they come from, and the nodes that have another value
    Get(GetArgs),
    /// Change settings on all nodes, in one revision
    Set(SetArgs),
    /// Remove the cluster's values, so that the defaults apply
    Unset {
        /// Names of the settings
        #[arg(required = true, value_name = "KEY")]
        keys: Vec<String>,
        /// Only check and show the changes
        #[arg(long)]
        dry_run: bool,
    },
    /// Show the nodes that differ, have failed or need a restart, or compare two revisions
    Diff {
        /// The revision to compare; 0 is the one without values
        from: Option<u64>,
        /// The other revision. Default: the newest
        to: Option<u64>,
    },
    /// Show the revisions with their authors and changes
    History {
        /// Maximum number of revisions to show. The newest come first
        #[arg(long, default_value_t = 20, value_name = "NUMBER")]
        limit: usize,
    },
    /// Return to the values of an earlier revision
    Rollback(ConfigRollback),
}

/// `sterna config get`
#[derive(Debug, Args)]
pub struct GetArgs {
    /// A setting such as smtp.message_octets, or a section such as smtp. Default: all
    key: Option<String>,
    /// Print only the value of one setting. A text has no quotes
    #[arg(long, requires = "key")]
    value: bool,
    /// Print the values that the cluster stores, as a file for `sterna config set --file`
    #[arg(long, conflicts_with = "value")]
    toml: bool,
}

/// `sterna config set`
#[derive(Debug, Args)]
pub struct SetArgs {
    /// Names of settings, each followed by its value, such as 50MB, 2h, yes, a list with commas, or TOML
    #[arg(required_unless_present = "file", allow_negative_numbers = true, value_name = "KEY VALUE")]
    pairs: Vec<String>,
    /// File in the form of sterna.toml; `-` reads standard input. Use it for tables and secrets
    #[arg(short, long, value_name = "FILE")]
    file: Option<PathBuf>,
    /// Only check and show the changes
    #[arg(long)]
    dry_run: bool,
}

/// A setting as the nodes have it.
#[derive(Serialize)]
struct Effective<'a> {
    key: &'a str,
    value: Option<Value>,
    /// `file` if the files of all nodes agree on it, else `cluster` or `default`.
    origin: &'static str,
    /// The other values in files, in TOML, each with the names of its nodes.
    other_values: BTreeMap<&'a str, Vec<&'a str>>,
    awaiting_restart: Vec<&'a str>,
}

impl<'a> Effective<'a> {
    fn new(setting: &'a ConfigSettingView, nodes: &'a [ConfigNodeView]) -> Self {
        let key = setting.key.as_str();
        let mut other_values = in_files(key, nodes);
        let in_all_files = other_values.iter().find(|(_, names)| names.len() == nodes.len());
        let (value, origin) = match (in_all_files, &setting.value) {
            (Some((text, _)), _) => (from_toml(text), "file"),
            (None, Some(value)) => (Some(value.clone()), "cluster"),
            (None, None) => (setting.default.clone(), "default"),
        };
        other_values.retain(|text, _| from_toml(text) != value);
        let waiting = nodes.iter().filter(|node| node.awaiting_restart.contains(&setting.key));
        let awaiting_restart = waiting.map(|node| node.name.as_str()).collect();
        Self { key, value, origin, other_values, awaiting_restart }
    }

    fn exceptions(&self) -> String {
        let others = self.other_values.iter().map(|(text, nodes)| format!("{text} on {}", nodes.join(", ")));
        let restart = (!self.awaiting_restart.is_empty())
            .then(|| format!("after a restart of {}", self.awaiting_restart.join(", ")));
        others.chain(restart).reduce(|all, next| format!("{all}; {next}")).unwrap_or_else(|| "-".into())
    }
}

impl ApiCommands {
    pub(in crate::cli) async fn config(&self, command: ConfigCommand) -> anyhow::Result<()> {
        let request = match command {
            ConfigCommand::Get(given) => return self.show_config(&given).await,
            ConfigCommand::Diff { from: None, .. } => return self.show_config_of_nodes().await,
            ConfigCommand::Diff { from: Some(from), to } => return self.compare_revisions(from, to).await,
            ConfigCommand::History { limit } => return self.show_revisions(limit).await,
            ConfigCommand::Set(given) => requests::change_config(&given.change()?),
            ConfigCommand::Unset { keys, dry_run } => {
                let change = ConfigChange { unset: keys, dry_run, ..ConfigChange::default() };
                requests::change_config(&change)
            }
            ConfigCommand::Rollback(given) => requests::roll_back_config(&given),
        };
        let reply = self.client.send(&request).await?;
        self.output.document(&reply)?;
        self.output.say(match (reply.stored, reply.changes.is_empty()) {
            (false, true) => "Nothing to change.".to_owned(),
            (false, false) => "The configuration would change:".to_owned(),
            (true, true) => format!("Revision {} is stored, with the last readable values.", reply.revision),
            (true, false) => format!("Revision {} is stored:", reply.revision),
        })?;
        self.say_config_changes(&reply.changes)?;
        let following = reply.of_nodes.saturating_sub(reply.silent_nodes + reply.exceptions.len());
        if reply.stored && reply.of_nodes > 1 {
            self.output.say(format!("In force on {following} of {} nodes.", reply.of_nodes))?;
        }
        self.warn_of_config(&reply)
    }

    /// Adds the cluster's values to this machine's file, for a command that works with them itself. Tables with a
    /// secret are left out. The file stays alone if the caller may not read the values, or the server is too old.
    pub(in crate::cli) async fn add_cluster_values(
        &self,
        config: &LiveConfig,
        is_doctor: bool,
    ) -> anyhow::Result<()> {
        let Ok(view) = self.client.send(&requests::config()).await else { return Ok(()) };
        let mut values = ClusterValues::default();
        for ConfigSettingView { key, value, .. } in view.settings {
            let Ok(mut value) = toml::Value::try_from(value) else { continue };
            if let Some(items) = value.as_array_mut() {
                let count = items.len();
                items.retain(|item| !item.to_string().contains(SEALED));
                if is_doctor && key == "policy.dnsbl" && items.len() < count {
                    self.output.warn(
                        "only the server can ask block lists with a key: run `sterna doctor --store`",
                    )?;
                }
            }
            // It refuses a single table with a secret, and the settings of a later release.
            let _ = values.set(&key, value);
        }
        if let Err(error) = config.apply(&values, true) {
            self.output.warn(format!("this command ignores some of the cluster's settings: {error:#}"))?;
        }
        Ok(())
    }

    /// Prints the warnings about a change, and the nodes on which it is not in force.
    pub(in crate::cli) fn warn_of_config(&self, reply: &ConfigChangedView) -> anyhow::Result<()> {
        let overridden = reply.exceptions.iter().flat_map(|node| {
            let line = |(key, text)| format!("{} keeps {key} = {text}: its file sets that", node.name);
            node.in_file.iter().map(line)
        });
        let states = node_states(&reply.exceptions, reply.revision, reply.silent_nodes);
        let mut lines = reply.warnings.iter().cloned().chain(overridden).chain(states);
        Ok(lines.try_for_each(|line| self.output.warn(line))?)
    }

    fn say_config_changes(&self, changes: &[ConfigValueView]) -> anyhow::Result<()> {
        for ConfigValueView { key, old, new } in changes {
            self.output.say(format!("    {key}: {}", change_in_words(&json!(old), &json!(new))))?;
        }
        Ok(())
    }

    async fn show_config(&self, given: &GetArgs) -> anyhow::Result<()> {
        let view = self.client.send(&requests::config()).await?;
        let wanted = given.key.as_deref().unwrap_or_default();
        let settings: Vec<_> = view.settings.iter().filter(|one| is_within(&one.key, wanted)).collect();
        if settings.is_empty() {
            match catalogue::settings().iter().any(|one| is_within(&one.key, wanted)) {
                true => bail!("{wanted} is set only in a node's own file"),
                false => bail!("there is no setting {wanted}: `sterna config get` lists them"),
            }
        }
        if given.toml {
            let stored = nested(&settings);
            return Ok(match self.output.json {
                true => self.output.value(&stored),
                false => self.output.file(&toml::to_string(&stored)?),
            }?);
        }
        let rows: Vec<_> = settings.iter().map(|setting| Effective::new(setting, &view.nodes)).collect();
        if !given.value {
            let columns: &[Column<Effective<'_>>] = columns![
                "KEY": key,
                "VALUE" => |row| in_toml(&json!(row.value)),
                "ORIGIN": origin,
                "EXCEPTIONS" => Effective::exceptions,
            ];
            self.output.table(&rows, columns)?;
        } else {
            let row = rows.iter().find(|row| row.key == wanted);
            match &row.with_context(|| format!("{wanted} is a section: --value needs one setting"))?.value {
                value if self.output.json => self.output.value(value)?,
                None => {}
                Some(Value::String(text)) => self.output.file(&format!("{text}\n"))?,
                Some(value) => self.output.file(&format!("{}\n", in_toml(value)))?,
            }
        }
        for node in view.nodes.iter().filter(|node| node.running < node.seen) {
            self.output.warn(format!(
                "{} cannot apply all values, and keeps earlier ones for some: see `sterna config diff`",
                node.name
            ))?;
        }
        Ok(())
    }

    async fn show_config_of_nodes(&self) -> anyhow::Result<()> {
        let ConfigView { revision, settings, nodes, silent_nodes, differences } =
            self.client.send(&requests::config()).await?;
        self.output.document(&json!({
            "revision": revision, "nodes": nodes, "silent_nodes": silent_nodes, "differences": differences,
        }))?;
        let mut lines = Vec::new();
        for ConfigSettingView { key, value, default, .. } in &settings {
            let otherwise = match value {
                Some(value) => format!("the cluster has {}", in_toml(value)),
                None => format!("the default is {}", in_toml(&json!(default))),
            };
            for (text, names) in in_files(key, &nodes) {
                lines.push(format!("{key} = {text} in the file of {}; {otherwise}", names.join(", ")));
            }
        }
        for difference in &differences {
            lines.push(format!("The nodes differ in {}:", difference.key));
            for variant in &difference.values {
                let text = variant.value.as_deref().unwrap_or("none");
                lines.push(format!("    {text} on {}", variant.nodes.join(", ")));
            }
        }
        lines.extend(node_states(&nodes, revision, silent_nodes));
        if lines.is_empty() {
            lines.push(format!("All nodes run revision {revision}, and no file replaces a value."));
        }
        Ok(lines.iter().try_for_each(|line| self.output.say(line))?)
    }

    async fn compare_revisions(&self, from: u64, to: Option<u64>) -> anyhow::Result<()> {
        let history = self.client.list(&requests::config_history()).await?;
        let to = to.or(history.first().map(|newest| newest.revision)).unwrap_or(0);
        let changes = changes_between(&history, from, to)?;
        self.output.document(&changes)?;
        self.output.say(match changes.is_empty() {
            true => format!("Revisions {from} and {to} have the same values."),
            false => format!("From revision {from} to {to}:"),
        })?;
        self.say_config_changes(&changes)
    }

    async fn show_revisions(&self, limit: usize) -> anyhow::Result<()> {
        let history = self.client.list_first(&requests::config_history(), limit).await?;
        self.output.document(&history)?;
        if history.is_empty() {
            self.output.say("No revision is stored yet.")?;
        }
        for ConfigRevisionView { revision, at, author, rollback_to, merged, unreadable, changes } in &history
        {
            let details = match rollback_to {
                _ if *unreadable => "cannot be read".to_owned(),
                Some(number) => format!("{}  {author}  (rollback to revision {number})", time(*at)),
                None if *merged => {
                    format!("{}  {author}  (merged from the former primary region)", time(*at))
                }
                None => format!("{}  {author}", time(*at)),
            };
            self.output.say(format!("revision {revision}  {details}"))?;
            self.say_config_changes(changes)?;
        }
        Ok(())
    }
}

impl SetArgs {
    fn change(&self) -> anyhow::Result<ConfigChange> {
        let mut values = BTreeMap::new();
        if let Some(file) = &self.file {
            let table = parse_document(&read_text(open(file)?)?);
            values = flatten(table.with_context(|| file.display().to_string())?);
        }
        for pair in self.pairs.chunks(2) {
            // The word is not quoted, because it may be a part of a secret.
            let [key, text] = pair else {
                bail!("each setting needs one value, as in `sterna config set smtp.message_octets 50MB`")
            };
            ensure!(values.insert(key.clone(), typed_value(key, text)).is_none(), "{key} is given twice");
        }
        let set = values.into_iter().map(|(key, value)| (key, json!(value))).collect();
        Ok(ConfigChange { set, dry_run: self.dry_run, ..ConfigChange::default() })
    }
}

/// Returns whether `key` is the setting `wanted`, or is in that section. The empty section has all.
fn is_within(key: &str, wanted: &str) -> bool {
    wanted.is_empty() || key.strip_prefix(wanted).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

/// Returns the values that files give a setting, in TOML, each with the names of its nodes.
fn in_files<'a>(key: &str, nodes: &'a [ConfigNodeView]) -> BTreeMap<&'a str, Vec<&'a str>> {
    let mut values = BTreeMap::<_, Vec<_>>::new();
    for node in nodes {
        if let Some(text) = node.in_file.get(key) {
            values.entry(text.as_str()).or_default().push(node.name.as_str());
        }
    }
    values
}

/// Returns a line for each node that has failed, is behind or needs a restart.
fn node_states(nodes: &[ConfigNodeView], revision: u64, silent_nodes: usize) -> Vec<String> {
    let mut lines = Vec::new();
    for ConfigNodeView { name, seen, problem, awaiting_restart, .. } in nodes {
        if let Some(problem) = problem {
            lines.push(format!(
                "{name} cannot apply all changes, and keeps its last good values for these: {problem}"
            ));
        }
        if *seen < revision {
            lines.push(format!("{name} has not read revision {revision} yet"));
        }
        if !awaiting_restart.is_empty() {
            lines.push(format!("{name} needs a restart for {}", awaiting_restart.join(", ")));
        }
    }
    if silent_nodes > 0 {
        lines.push(format!(
            "{silent_nodes} nodes report no settings: releases before 2.0 use only their file"
        ));
    }
    lines
}

/// Returns the values that the cluster stores, nested as in a file.
fn nested(settings: &[&ConfigSettingView]) -> Value {
    let mut all = json!({});
    for setting in settings {
        if let Some(value) = &setting.value {
            *setting.key.split('.').fold(&mut all, |table, name| &mut table[name]) = value.clone();
        }
    }
    all
}

/// Combines the changes that lead from one revision to another. `history` has the newest first.
fn changes_between(
    history: &[ConfigRevisionView],
    from: u64,
    to: u64,
) -> anyhow::Result<Vec<ConfigValueView>> {
    for number in [from, to] {
        let is_kept = number == 0 || history.iter().any(|one| one.revision == number);
        ensure!(is_kept, "there is no revision {number}: `sterna config history` lists them");
    }
    let numbers = from.min(to) + 1..=from.max(to);
    let mut combined = BTreeMap::<&str, ConfigValueView>::new();
    let mut with_other_secret = BTreeSet::new();
    for change in
        history.iter().rev().filter(|one| numbers.contains(&one.revision)).flat_map(|one| &one.changes)
    {
        combined.entry(&change.key).or_insert_with(|| change.clone()).new.clone_from(&change.new);
        with_other_secret.extend((change.old == change.new).then_some(&change.key));
    }
    combined
        .retain(|_, one| one.old != one.new || (one.new.is_some() && with_other_secret.contains(&one.key)));
    if from > to {
        combined.values_mut().for_each(|one| std::mem::swap(&mut one.old, &mut one.new));
    }
    Ok(combined.into_values().collect())
}

/// Describes the change of a value whose secrets are masked. Null means that the cluster has no value.
pub(in crate::cli) fn change_in_words(old: &Value, new: &Value) -> String {
    let shown = |value: &Value| if value.is_null() { "default".to_owned() } else { in_toml(value) };
    if old == new { "another secret".to_owned() } else { format!("{} -> {}", shown(old), shown(new)) }
}

/// Formats a value as a file has it, on one line.
fn in_toml(value: &Value) -> String {
    toml::Value::try_from(value).map_or_else(|_| "none".to_owned(), |value| value.to_string())
}

fn from_toml(text: &str) -> Option<Value> {
    text.parse::<toml::Value>().ok().map(|value| json!(value))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_are_origin_only_if_all_agree() {
        let setting = json!({
            "key": "smtp.recipients", "value": 7, "default": 100, "example": "", "description": "",
            "needs_restart": false, "needs_token": false,
        });
        let setting = serde_json::from_value(setting).expect("a setting");
        let effective = |files: &[(&str, Option<&str>)]| {
            let node = |(name, text): &(&str, Option<&str>)| ConfigNodeView {
                name: (*name).to_owned(),
                node: None,
                seen: 1,
                running: 1,
                problem: None,
                in_file: text.iter().map(|text| ("smtp.recipients".to_owned(), (*text).to_owned())).collect(),
                awaiting_restart: Vec::new(),
            };
            let nodes: Vec<_> = files.iter().map(node).collect();
            let row = Effective::new(&setting, &nodes);
            format!("{} {} {}", json!(row.value), row.origin, row.exceptions())
        };
        assert_eq!(effective(&[("a", Some("5")), ("b", Some("5"))]), "5 file -");
        assert_eq!(effective(&[("a", Some("5")), ("b", None), ("c", Some("7"))]), "7 cluster 5 on a");
        assert_eq!(effective(&[]), "7 cluster -");
    }
}
