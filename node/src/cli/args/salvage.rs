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
    /// If a withdrawal of access may be lost, suspend all accounts and remove their passwords
    #[arg(long, group = "access")]
    pub lock_accounts: bool,
    /// Keep passwords and suspensions as found, even if unknown changes are lost
    #[arg(long, group = "access")]
    pub keep_passwords: bool,
    /// Also keep app passwords, tokens, roles and shares whose revocation may be lost, and lock no account
    #[arg(long, group = "access")]
    pub keep_access: bool,
}
