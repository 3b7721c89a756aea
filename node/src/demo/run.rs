//! Runs the selected demo until the user ends it, then stops the servers.

use std::path::PathBuf;

use anyhow::bail;
use tokio::signal::unix::{SignalKind, signal};

use super::environment::Folder;
use super::server::Server;
use super::single;
use super::terminal::Screen;

/// Options of `sterna demo`.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct Arguments {
    /// Folder for the demo's data. Without it a temporary folder is used, and removed at the end.
    #[arg(long, value_name = "FOLDER")]
    pub data: Option<PathBuf>,
    /// Start a cluster of three nodes that store bodies in a local S3 service
    #[arg(long)]
    pub cluster: bool,
}

/// Runs the demo until Ctrl-C or SIGTERM.
pub async fn run(arguments: Arguments) -> anyhow::Result<()> {
    if arguments.cluster && !cfg!(feature = "demo-cluster") {
        bail!("this program was built without the Cargo feature \"demo-cluster\", which --cluster needs");
    }
    let screen = Screen::new();
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    let folder = Folder::make(arguments.data.as_deref())?;
    let mut servers = Vec::new();
    let ending = tokio::select! {
        told = async {
            match arguments.cluster {
                #[cfg(feature = "demo-cluster")]
                true => super::cluster::run(&folder, screen, &mut servers).await,
                _ => single::run(&folder, screen, &mut servers).await,
            }
        } => told,
        _ = interrupt.recv() => Ok(()),
        _ = terminate.recv() => Ok(()),
    };
    let stopped = futures::future::join_all(servers.into_iter().map(Server::stop)).await;
    screen.line(format_args!("\nStopped; the data folder is {}.", folder.cleanup_note()))?;
    stopped.into_iter().collect::<anyhow::Result<()>>().and(ending)
}
