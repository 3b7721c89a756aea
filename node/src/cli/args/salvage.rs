//! Arguments of `sterna salvage`.

use std::path::PathBuf;

use clap::Args;

/// `sterna salvage`
#[derive(Debug, Args)]
pub struct SalvageArgs {
    /// The new data folder. It must be empty or missing
    #[arg(long, value_name = "FOLDER")]
    pub to: PathBuf,
    /// Do not fill gaps from the configured backups
    #[arg(long)]
    pub no_backup: bool,
    /// Keep passwords, tokens, roles and shares even if their revocation may be lost
    #[arg(long)]
    pub keep_access: bool,
}
