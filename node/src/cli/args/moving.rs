//! Arguments of `sterna move`.

use clap::Subcommand;

/// `sterna move`
#[derive(Debug, Subcommand)]
pub enum MoveCommand {
    /// Copy the metadata to the engine in metadata.move_to, then switch to it. The servers continue the move if
    /// this command is interrupted
    Start {
        /// Keep the copy up to date, and switch only when this command is run again without --hold
        #[arg(long)]
        hold: bool,
        /// Return at once
        #[arg(long)]
        no_wait: bool,
    },
    /// Show how far the move has come, or why it cannot start
    Status,
    /// Call the move off. This is possible until the switch
    Cancel,
}
