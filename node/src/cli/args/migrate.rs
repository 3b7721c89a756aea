//! Arguments of `sterna migrate`.

use std::path::PathBuf;

use clap::Args;

/// `sterna migrate`
#[derive(Debug, Args)]
pub struct MigrateArgs {
    /// Configuration of the new installation; --config names the old one
    #[arg(long, value_name = "FILE", required_unless_present = "undo")]
    pub to: Option<PathBuf>,
    /// Copy in advance while the old servers run, without switching over
    #[arg(long)]
    pub ahead: bool,
    /// Reactivate the old installation. Mail that has arrived at the new installation in the meantime is not
    /// copied back
    #[arg(long, conflicts_with_all = ["to", "ahead"])]
    pub undo: bool,
}
