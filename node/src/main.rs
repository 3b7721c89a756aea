//! The `sterna` binary: parses the command line, then runs the server or another command.

use std::os::unix::process::CommandExt;
use std::process::ExitCode;

use sterna_node::cli::{self, Cli, Command, GlobalOptions, SalvagedWithLosses};
use sterna_node_allocator::Jemalloc;
use sterna_node_cluster::Restart;
use sterna_node_server::node::Node;
use sterna_node_server::telemetry::{self, SpanExport};

#[global_allocator]
static ALLOCATOR: Jemalloc = Jemalloc;

fn main() -> ExitCode {
    if let Some(status) = sterna_node::sendmail::run_if_named() {
        return status;
    }
    let Cli { options, mut command } = cli::parse();
    let json = options.json;
    if matches!(command, Command::DocumentText) {
        return sterna_gateway_message::documents::run();
    }
    if matches!(command, Command::WorkbookTable) {
        return sterna_node_import::directory_files::workbook::run();
    }
    if let Err(error) = cli::assume_owner(&options, &mut command) {
        cli::print_error(&error, json);
        return ExitCode::FAILURE;
    }
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
    let result = match runtime {
        Ok(runtime) => {
            let result = runtime.block_on(run(options, command));
            sterna_node::runtime::shut_down(runtime);
            #[cfg(feature = "foundationdb")]
            sterna_storage_kv::foundationdb::stop_client();
            result
        }
        Err(error) => Err(error.into()),
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        // The program that reads the output, such as `head`, has closed the pipe.
        Err(error) if cli::is_closed_pipe(&error) => ExitCode::SUCCESS,
        Err(error) => {
            cli::print_error(&error, json);
            if error.is::<SalvagedWithLosses>() {
                SalvagedWithLosses::STATUS.into()
            } else {
                ExitCode::FAILURE
            }
        }
    }
}

async fn run(options: GlobalOptions, command: Command) -> anyhow::Result<()> {
    match command {
        Command::Serve => Box::pin(serve(&options)).await.map_err(restart_if_due),
        command => sterna_node::run(&options, command).await,
    }
}

/// Loads the configuration, starts logging, and runs the node until it is stopped.
async fn serve(options: &GlobalOptions) -> anyhow::Result<()> {
    let live = options.live_configuration()?;
    let config = live.current();
    let export = config.monitoring.opentelemetry.as_ref();
    let spans = export.map(|export| SpanExport::start(export, config.host_name().to_string())).transpose()?;
    telemetry::start(&live, spans.as_ref())?;
    let file = options.file()?.map_or_else(|| "none".into(), |file| file.display().to_string());
    let version = env!("CARGO_PKG_VERSION");
    tracing::info!(version, host = %config.host_name(), configuration = file, "starting");
    let Some(node) = Node::start(live).await? else { return Ok(()) };
    // Meaning: clients are served from now on.
    tracing::info!("ready");
    let outcome = node.run().await;
    // A signal that arrived during this wait would not reach the next process.
    if let Some(spans) = spans.filter(|_| !outcome.as_ref().is_err_and(anyhow::Error::is::<Restart>)) {
        spans.stop().await;
    }
    outcome
}

/// Replaces this process by a new run of the same command if the node's role has changed. The process keeps its id,
/// so no supervisor is needed. Returns any other error.
fn restart_if_due(error: anyhow::Error) -> anyhow::Error {
    let Some(reason) = error.downcast_ref::<Restart>() else { return error };
    // Meaning: the regions [change their roles](docs/operate/failover.md#switch-the-primary-region), or the
    // node [rebuilds a damaged replica](docs/operate/damage.md#while-the-server-runs).
    tracing::info!(%reason, "restarting");
    // The file may have been replaced by another release, which the operator has not started yet.
    let program = std::env::current_exe().ok().filter(|path| path.exists());
    let mut command = std::process::Command::new(program.unwrap_or_else(|| "/proc/self/exe".into()));
    let mut arguments = std::env::args_os();
    command.arg0(arguments.next().unwrap_or_default()).args(arguments);
    anyhow::Error::new(command.exec()).context("restarting in a new role: start the server again")
}
