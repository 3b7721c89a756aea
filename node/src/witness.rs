//! `sterna witness`

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use sterna_gateway_net::Drain;
use sterna_node_cluster::witness::Witness;
use sterna_node_config::{Config, LiveConfig};
use sterna_node_server::telemetry;
use tokio::signal::unix::{SignalKind, signal};

/// How long questions in progress may take after a signal.
const WITNESS_GRACE: Duration = Duration::from_secs(1);

/// `sterna witness`
#[derive(Debug, Args)]
pub struct Arguments {
    /// Address at which the nodes of both regions reach the witness
    #[arg(long, default_value = "[::]:8428", value_name = "ADDRESS")]
    listen: SocketAddr,
    /// Folder for the witness's state, a few hundred octets
    #[arg(long, default_value = "/var/lib/sterna/witness", value_name = "FOLDER")]
    data: PathBuf,
    /// File with the same secret as failover.secret_file on the nodes
    #[arg(long, value_name = "FILE")]
    secret_file: PathBuf,
}

/// Runs the witness until SIGTERM or SIGINT.
pub async fn run(arguments: Arguments) -> anyhow::Result<()> {
    telemetry::start(&LiveConfig::fixed(Config::default()), None)?;
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    let drain = Drain::new();
    Witness::open(&arguments.data, &arguments.secret_file)?.listen(arguments.listen, &drain)?;
    tokio::select! {
        _ = terminate.recv() => {}
        _ = interrupt.recv() => {}
    }
    drain.shut_down(WITNESS_GRACE).await;
    Ok(())
}
