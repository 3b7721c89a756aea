//! Compares a zone with the records that a domain needs.

use sterna_gateway_net::dns::{RecordKind, SetChange, UpdateError, ZoneContent, ZoneEditor};
use sterna_node_api::{DnsRecord, RecordAction, RecordChangeView, Text, text};
use sterna_storage_types::boxed;

use super::plan::{SetPlan, plan};

/// The difference between a zone and what a domain needs.
#[derive(Default)]
pub struct Diff {
    /// The records that differ, for display.
    pub lines: Vec<RecordChangeView>,
    /// The changes, for [`ZoneEditor::apply`].
    pub changes: Vec<SetChange>,
}

#[boxed]
impl Diff {
    /// Reads the zone, and compares it with `wanted`.
    pub async fn read(editor: &ZoneEditor, wanted: &[DnsRecord]) -> Result<Self, UpdateError> {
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
                diff.note(
                    RecordAction::Omit,
                    first,
                    &values,
                    &text!("this command does not change such records"),
                );
                continue;
            };
            let obstacle = match editor.read(&first.name, kind).await? {
                ZoneContent::Records(published) => {
                    let SetPlan { add, delete, foreign, omitted } = plan(kind, &values, &published.values());
                    diff.note(RecordAction::Delete, first, &delete, &Text::default());
                    diff.note(RecordAction::Add, first, &add, &Text::default());
                    diff.note(RecordAction::Keep, first, &foreign, &why_kept(kind));
                    let conflict = text!("not added: conflicts with the record above");
                    diff.note(RecordAction::Omit, first, &omitted, &conflict);
                    if !add.is_empty() || !delete.is_empty() {
                        let ttl_seconds = first.ttl_seconds;
                        diff.changes.push(SetChange { published, delete, add, ttl_seconds });
                    }
                    continue;
                }
                ZoneContent::OtherZone => text!("the name is in another zone"),
                ZoneContent::AliasOf(target) => text!("the name is a CNAME for {target}", target),
                ZoneContent::OtherRecords => text!("the name has other records"),
            };
            diff.note(RecordAction::Omit, first, &values, &obstacle);
        }
        Ok(diff)
    }

    /// Adds a line for each value, with the name and type of `set`.
    pub fn note(&mut self, action: RecordAction, set: &DnsRecord, values: &[String], reason: &Text) {
        self.lines.extend(values.iter().map(|value| RecordChangeView {
            action,
            name: set.name.clone(),
            kind: set.kind.clone(),
            value: value.clone(),
            reason: reason.english.clone(),
            phrases: reason.phrases.clone(),
        }));
    }

    /// Returns a hash of the lines, regardless of the order in which the name server lists records.
    pub fn id(&self) -> String {
        let line = |one: &RecordChangeView| format!("{:?}", (one.action, &one.name, &one.kind, &one.value));
        let mut lines: Vec<String> = self.lines.iter().map(line).collect();
        lines.sort_unstable();
        blake3::hash(lines.concat().as_bytes()).to_hex()[..32].to_owned()
    }
}

fn why_kept(kind: RecordKind) -> Text {
    match kind {
        RecordKind::Exchange => {
            text!("that host also receives the domain's mail until you delete the record")
        }
        _ => text!("not a record of Sterna"),
    }
}
