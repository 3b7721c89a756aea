//! `sterna alias import`

use anyhow::Context as _;
use serde::Serialize;
use serde_json::json;
use sterna_node_admin::http::ADMIN_REQUEST_OCTETS;
use sterna_node_api::TypedAddress;
use sterna_node_api::client::requests;
use sterna_node_import::directory_files::aliases::{self, AliasFile, AliasLine};
use sterna_node_import::directory_files::limits::Limits;
use sterna_node_import::directory_import::AliasImport;

use super::import_target::ApiTarget;
use super::list_input::ListFileArgs;
use crate::cli::api_commands::ApiCommands;
use crate::cli::output::{Column, columns};
use crate::cli::rejected_lines::RejectedLines;

/// Aliases that one request of a dry run checks. The server returns no more warnings than this.
const CHECKED_ALIASES: usize = 100;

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
            return self.preview_aliases(lines).await;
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

    /// Has the server check `rows`, which `file` has as lines of JSON. Removes the rejected rows, and returns how many
    /// of the others exist.
    async fn check_aliases(
        &self,
        file: Vec<u8>,
        rows: &mut Vec<AliasRow>,
        rejected: &mut RejectedLines,
    ) -> anyhow::Result<u64> {
        let request = requests::import_file(file.into())
            .with_parameter("kind", &"aliases")
            .with_parameter("dry_run", &true);
        let result = self.follow(&request, "aliases").await?;
        for warning in &result.warnings {
            // The number of the line is that in the request.
            self.output.warn(warning.split_once(": ").map_or(warning.as_str(), |(_, text)| text))?;
        }
        let mut refused = Vec::new();
        for one in result.refused_lines {
            let row = rows.get(usize::try_from(one.line)?.wrapping_sub(1));
            let line = row.context("the server has rejected an alias that was not sent")?.line;
            rejected.add(&self.output, line, &one.message)?;
            refused.push(line);
        }
        rows.retain(|row| !refused.contains(&row.line));
        Ok(result.existed)
    }

    async fn preview_aliases(&self, lines: Vec<AliasLine>) -> anyhow::Result<()> {
        let mut rejected = RejectedLines::default();
        let mut shown = Vec::new();
        let mut existed = 0;
        let mut lines = lines.into_iter();
        while !lines.as_slice().is_empty() {
            let mut file = Vec::new();
            let mut rows = Vec::new();
            while rows.len() < CHECKED_ALIASES
                && file.len() < ADMIN_REQUEST_OCTETS / 2
                && let Some(AliasLine { number, alias }) = lines.next()
            {
                match alias {
                    Ok(alias) => {
                        serde_json::to_writer(&mut file, &alias)?;
                        file.push(b'\n');
                        rows.push(AliasRow { line: number, address: alias.address, targets: alias.targets });
                    }
                    Err(error) => rejected.add(&self.output, number, &error)?,
                }
            }
            if !rows.is_empty() {
                existed += self.check_aliases(file, &mut rows, &mut rejected).await?;
                shown.append(&mut rows);
            }
        }
        if self.output.json {
            let mut result = rejected.totals(0, existed);
            result["dry_run"] = true.into();
            result["aliases"] = json!(shown);
            self.output.value(&result)?;
        } else {
            self.output.table(&shown, COLUMNS)?;
            let valid = shown.len();
            self.output.say(format!(
                "\nValid aliases: {valid}; already existing: {existed}; rejected: {}. Nothing is changed.",
                rejected.count
            ))?;
        }
        rejected.ensure_none()
    }
}
