//! `sterna check`

use std::net::SocketAddr;

use sterna_node_config::Config;
use sterna_storage_types::Timestamp;

use crate::cli::args::{CheckArgs, GlobalOptions};
use crate::cli::config_file::DEFAULT_CONFIG;
use crate::cli::file_checks::{self, FileFindings};
use crate::cli::output::Output;

/// Prints warnings about the configuration and about the files that it names. The configuration itself has
/// already been validated. Fails if the server would be unable to use one of the files.
pub(in crate::cli) fn run(
    options: &GlobalOptions,
    config: &Config,
    arguments: &CheckArgs,
    output: &Output,
) -> anyhow::Result<()> {
    let files = match arguments.no_files {
        true => FileFindings::default(),
        false => file_checks::check(config, Timestamp::now()),
    };
    let warnings = config.warnings().into_iter().chain(files.warnings).chain(open_api(&config.http.listen));
    for warning in warnings {
        output.warn(format!("Warning: {warning}"))?;
    }
    if !files.errors.is_empty() {
        anyhow::bail!("{}", files.errors.join("\n"));
    }
    match options.file()? {
        Some(file) => output.say(format!("{} is valid.", file.display()))?,
        None => output.say(format!("{DEFAULT_CONFIG} does not exist: using the defaults."))?,
    }
    Ok(())
}

/// Returns a warning if other machines can reach the admin API, which has no TLS.
fn open_api(listen: &[SocketAddr]) -> Option<String> {
    let open = listen.iter().find(|address| !address.ip().is_loopback())?;
    Some(format!(
        "http.listen: other machines can reach the admin API at {open}, and it sends tokens and passwords without TLS: \
         allow only trusted networks there, or listen on 127.0.0.1"
    ))
}
