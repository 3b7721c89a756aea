//! `sterna domain publish`

use std::fs::File;
use std::io::{self, IsTerminal as _, Read as _};

use anyhow::{Context as _, bail};
use serde::Serialize;
use serde_json::json;
use sterna_gateway_net::dns::{DnsUpdater, RecordKind, SetChange, TsigKey, ZoneContent, ZoneEditor};
use sterna_node_api::DnsRecord;
use sterna_node_api::client::requests;
use sterna_node_config::Config;
use sterna_node_import::directory_files::utf8::read_text;

use crate::cli::api_commands::ApiCommands;
use crate::cli::args::PublishArgs;
use crate::cli::password::confirm;
use crate::cli::zone_plan::{SetPlan, plan};

/// Maximum size of a TSIG key file, in octets.
const TSIG_KEY_FILE_OCTETS: u64 = 64 * 1024;

/// What happens to a record.
#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "lowercase")]
enum Action {
    Add,
    Delete,
    /// The record stays, because Sterna did not write it.
    Keep,
    /// The domain needs the record, but it will not be published.
    Omit,
}

/// A line of the diff.
#[derive(Debug, Serialize)]
struct DiffLine {
    action: Action,
    name: String,
    #[serde(rename = "type")]
    kind: String,
    value: String,
    /// Why a record is kept or omitted.
    reason: String,
}

/// The difference between a zone and what a domain needs.
#[derive(Default)]
struct Diff {
    lines: Vec<DiffLine>,
    changes: Vec<SetChange>,
}

impl ApiCommands {
    /// Shows how the zone differs from the records that the domain needs, and updates the zone after a
    /// confirmation.
    pub(in crate::cli) async fn publish(&self, config: &Config, given: &PublishArgs) -> anyhow::Result<()> {
        let updater = updater(config, given)?;
        let wanted = self.client.send(&requests::dns_records(&given.name, None)).await?;
        let editor = ZoneEditor::open(updater, given.name.as_str()).await?;
        let diff = Diff::read(&editor, &wanted.parse()?).await?;
        for DiffLine { action, name, kind, value, reason } in &diff.lines {
            let sign = match action {
                Action::Add => '+',
                Action::Delete => '-',
                Action::Keep => '=',
                Action::Omit => '!',
            };
            let value = if kind == "TXT" { format!("{value:?}") } else { value.escape_debug().to_string() };
            let comment = if reason.is_empty() { "" } else { " ; " };
            self.output.say(format!("{sign} {name}. {kind} {value}{comment}{}", reason.escape_debug()))?;
        }
        let is_published =
            !diff.changes.is_empty() && !given.dry_run && (given.yes || self.is_change_confirmed()?);
        if is_published {
            editor.apply(&diff.changes).await?;
        }
        if self.output.json {
            return Ok(self.output.value(&json!({ "published": is_published, "records": diff.lines }))?);
        }
        Ok(self.output.say(match (is_published, diff.changes.is_empty()) {
            (true, _) => format!("The zone is changed. `sterna doctor {}` checks it.", given.name),
            (false, true) => "There is nothing to change.".to_owned(),
            (false, false) => "The zone is not changed.".to_owned(),
        })?)
    }

    fn is_change_confirmed(&self) -> anyhow::Result<bool> {
        if self.output.json || !io::stdin().is_terminal() {
            bail!("the zone is not changed: confirm with --yes, or use --dry-run");
        }
        confirm("Change the zone like this? [y/N] ")
    }
}

/// Returns a client for the name server given on the command line, or else for the one in `[acme.dns]`.
fn updater(config: &Config, given: &PublishArgs) -> anyhow::Result<DnsUpdater> {
    let configured = config.acme.dns.server.zip(config.acme.dns.key_file.as_ref());
    let Some((server, path)) = given.name_server.zip(given.key_file.as_ref()).or(configured) else {
        bail!("name the primary name server and its key: --name-server ADDRESS --key-file FILE");
    };
    let read = || -> anyhow::Result<TsigKey> {
        let file = File::open(path)?;
        if file.metadata()?.len() > TSIG_KEY_FILE_OCTETS {
            bail!("the file has more than {TSIG_KEY_FILE_OCTETS} octets");
        }
        Ok(read_text(file.take(TSIG_KEY_FILE_OCTETS))?.parse()?)
    };
    Ok(DnsUpdater::new(server, read().with_context(|| format!("reading the key from {}", path.display()))?))
}

impl Diff {
    async fn read(editor: &ZoneEditor, wanted: &[DnsRecord]) -> anyhow::Result<Self> {
        let mut diff = Self::default();
        let is_same_set =
            |one: &DnsRecord, other: &DnsRecord| one.name == other.name && one.kind == other.kind;
        for (position, first) in wanted.iter().enumerate() {
            if wanted[..position].iter().any(|earlier| is_same_set(earlier, first)) {
                continue;
            }
            let set = wanted.iter().filter(|record| is_same_set(record, first));
            let values: Vec<String> = set.map(|record| record.value.clone()).collect();
            let Some(kind) = RecordKind::named(&first.kind) else {
                diff.note(Action::Omit, first, &values, "this command does not change such records");
                continue;
            };
            let obstacle = match editor.read(&first.name, kind).await? {
                ZoneContent::Records(published) => {
                    let SetPlan { add, delete, foreign, omitted } = plan(kind, &values, &published.values());
                    diff.note(Action::Delete, first, &delete, "");
                    diff.note(Action::Add, first, &add, "");
                    diff.note(Action::Keep, first, &foreign, why_kept(kind));
                    diff.note(Action::Omit, first, &omitted, "not added: conflicts with the record above");
                    if !add.is_empty() || !delete.is_empty() {
                        diff.changes.push(SetChange {
                            published,
                            delete,
                            add,
                            ttl_seconds: first.ttl_seconds,
                        });
                    }
                    continue;
                }
                ZoneContent::OtherZone => "the name is in another zone".to_owned(),
                ZoneContent::AliasOf(target) => format!("the name is a CNAME for {target}"),
                ZoneContent::OtherRecords => "the name has other records".to_owned(),
            };
            diff.note(Action::Omit, first, &values, &obstacle);
        }
        Ok(diff)
    }

    /// Adds a line for each value, with the name and type of `set`.
    fn note(&mut self, action: Action, set: &DnsRecord, values: &[String], reason: &str) {
        self.lines.extend(values.iter().map(|value| DiffLine {
            action,
            name: set.name.clone(),
            kind: set.kind.clone(),
            value: value.clone(),
            reason: reason.to_owned(),
        }));
    }
}

fn why_kept(kind: RecordKind) -> &'static str {
    match kind {
        RecordKind::Exchange => "that host also receives the domain's mail until you delete the record",
        _ => "not a record of Sterna",
    }
}
