//! `sterna alias import`

use serde::Serialize;
use serde_json::json;
use sterna_node_api::TypedAddress;
use sterna_node_import::directory_files::aliases::{self, AliasFile, AliasLine};
use sterna_node_import::directory_files::limits::Limits;
use sterna_node_import::directory_import::AliasImport;

use super::import_target::ApiTarget;
use super::list_input::ListFileArgs;
use crate::cli::api_commands::ApiCommands;
use crate::cli::output::{Column, columns};
use crate::cli::rejected_lines::RejectedLines;

/// A valid line of a dry run.
#[derive(Serialize)]
struct AliasRow {
    line: u64,
    address: TypedAddress,
    targets: Vec<TypedAddress>,
}

const COLUMNS: &[Column<AliasRow>] = columns![
    "LINE": line,
    "ALIAS": address,
    "TARGETS": targets,
];

impl ApiCommands {
    /// Creates the aliases that a file lists, and skips existing aliases. Reports invalid lines.
    pub(super) async fn import_aliases(&self, given: &ListFileArgs) -> anyhow::Result<()> {
        let AliasFile { lines, warnings } =
            aliases::read(self.open_list(&given.file)?, given.domain.as_ref(), given.encoding, Limits::NONE)?;
        warnings.iter().try_for_each(|warning| self.output.warn(warning))?;
        if given.dry_run {
            return self.preview_aliases(lines);
        }
        let mut import = AliasImport::default();
        let mut target = ApiTarget::new(self);
        import.add(&mut target, lines).await?;
        let AliasImport { made, existed } = import;
        target.relay_domains.report(self).await?;
        let ApiTarget { rejected, new_targets, .. } = target;
        self.warn_of_missing(&Vec::from_iter(new_targets)).await?;
        let text =
            format!("Aliases created: {made}; already existing: {existed}; rejected: {}.", rejected.count);
        self.changed(&text, &rejected.totals(made, existed))?;
        rejected.ensure_none()
    }

    fn preview_aliases(&self, lines: Vec<AliasLine>) -> anyhow::Result<()> {
        let mut rejected = RejectedLines::default();
        let mut shown = Vec::new();
        for AliasLine { number, alias } in lines {
            match alias {
                Ok(alias) => {
                    shown.push(AliasRow { line: number, address: alias.address, targets: alias.targets })
                }
                Err(error) => rejected.add(&self.output, number, &error)?,
            }
        }
        if self.output.json {
            let mut result = rejected.totals(0, 0);
            result["dry_run"] = true.into();
            result["aliases"] = json!(shown);
            self.output.value(&result)?;
        } else {
            self.output.table(&shown, COLUMNS)?;
            let valid = shown.len();
            self.output.say(format!(
                "\nValid aliases: {valid}; rejected: {}. Nothing is changed.",
                rejected.count
            ))?;
        }
        rejected.ensure_none()
    }
}
