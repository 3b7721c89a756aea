//! Runs every command except `serve`.

use futures::future::LocalBoxFuture;

use crate::cli::{self, Command, GlobalOptions};
use crate::{demo, witness};

/// Runs a command other than `serve`. The future is boxed here, so that the binary does not compile its code again.
#[inline(never)]
pub fn run(options: &GlobalOptions, command: Command) -> LocalBoxFuture<'_, anyhow::Result<()>> {
    Box::pin(async move {
        match command {
            Command::Witness(arguments) => witness::run(arguments).await,
            Command::Demo(arguments) => demo::run(arguments).await,
            Command::Probe(arguments) => demo::probe(arguments).await,
            command => {
                Box::pin(cli::run(options, command)).await?;
                Ok(cli::complete_json()?)
            }
        }
    })
}
