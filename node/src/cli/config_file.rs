//! The options of all commands, and the configuration file that they name.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use clap::Args;
use sterna_node_api::moment;
use sterna_node_cluster::ClusterFolder;
use sterna_node_config::{Config, LiveConfig, trial};
use sterna_storage_types::Timestamp;

/// Options that locate the configuration and the server, and select the output format.
#[derive(Debug, Args)]
#[command(next_help_heading = "Global options")]
pub struct GlobalOptions {
    /// Configuration file. Default: /etc/sterna/sterna.toml if it exists, else the built-in defaults
    #[arg(long, global = true, env = "STERNA_CONFIG", value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// URL of the admin API, for example https://mail.example.org. Default: the server of `sterna login` unless
    /// --config or a token is given, else http.listen in the configuration
    #[arg(long, global = true, env = "STERNA_SERVER", value_name = "URL")]
    pub server: Option<String>,
    /// PEM file with the CA certificate of an HTTPS server, to trust besides those of the system
    #[arg(long, global = true, env = "STERNA_SERVER_AUTHORITY", value_name = "FILE")]
    pub server_authority: Option<PathBuf>,
    /// File with the admin token or an account's API token. Default: the variable STERNA_TOKEN, else the login of
    /// `sterna login`, else http.token_file in the configuration
    #[arg(long, global = true, env = "STERNA_TOKEN_FILE", value_name = "FILE")]
    pub token_file: Option<PathBuf>,
    /// Print JSON
    #[arg(long, global = true)]
    pub json: bool,
    /// After this time, such as 2027-01-31T14:00 (UTC), fail without doing anything. For jobs that must not run late
    #[arg(long, global = true, value_name = "TIME", value_parser = moment::parse)]
    pub not_after: Option<Timestamp>,
}

/// Configuration file if neither `--config` nor `STERNA_CONFIG` is set.
pub(crate) const DEFAULT_CONFIG: &str = "/etc/sterna/sterna.toml";

impl GlobalOptions {
    /// Loads the configuration file, or returns the defaults if there is none.
    pub fn configuration(&self) -> anyhow::Result<Config> {
        Ok(Config::clone(&self.live_configuration()?.current()))
    }

    /// Like [`Self::configuration`], in the form that takes the cluster's values.
    pub fn live_configuration(&self) -> anyhow::Result<LiveConfig> {
        let file = self.file()?.filter(|path| !(self.names_server_and_token() && is_forbidden(path)));
        LiveConfig::load(file, |mut config| {
            let data = &config.server.data;
            if trial::is_marked(data).with_context(|| format!("reading {}", data.display()))? {
                config.confine_to_trial();
            } else if ClusterFolder::below(&config.server.data).is_promoted() {
                config.use_own_bodies();
            }
            Ok(config)
        })
    }

    /// Returns the path of the configuration file: the given one, else the default path if it exists.
    pub fn file(&self) -> anyhow::Result<Option<&Path>> {
        if self.config.is_some() {
            return Ok(self.config.as_deref());
        }
        let usual = Path::new(DEFAULT_CONFIG);
        // If the folder of the default file cannot be read, that is an error: the server must not silently
        // start with the defaults.
        match usual.try_exists() {
            Ok(exists) => Ok(exists.then_some(usual)),
            // With `--server` the command does not need the file.
            Err(_) if self.server.is_some() => Ok(None),
            Err(error) => Err(error).with_context(|| format!("checking whether {DEFAULT_CONFIG} exists")),
        }
    }

    /// Returns whether a command can reach the server without the configuration.
    fn names_server_and_token(&self) -> bool {
        self.server.is_some() && self.names_token()
    }

    /// Returns whether an option or a variable gives a token.
    pub(super) fn names_token(&self) -> bool {
        self.token_file.is_some() || std::env::var_os("STERNA_TOKEN").is_some()
    }
}

/// Returns whether the user lacks permission to read the file.
fn is_forbidden(file: &Path) -> bool {
    std::fs::File::open(file).is_err_and(|error| error.kind() == ErrorKind::PermissionDenied)
}

#[cfg(test)]
mod tests {
    use std::fs::{self, Permissions};
    use std::os::unix::fs::PermissionsExt as _;

    use rustix::thread::{CapabilitySet, capabilities, set_capabilities};

    use super::*;

    /// Administrators may have a token, but no access to the server's configuration.
    #[test]
    fn unreadable_configuration_is_skipped_with_server_and_token() {
        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join("sterna.toml");
        fs::write(&file, "[server]\nhost_name = \"mx.example.org\"\n").expect("written");
        fs::set_permissions(&file, Permissions::from_mode(0o000)).expect("our own file");
        let options = move |token_file| GlobalOptions {
            config: Some(file.clone()),
            server: Some("http://127.0.0.1:8425".into()),
            server_authority: None,
            token_file,
            json: false,
            not_after: None,
        };
        // Root may read every file, so the test drops that capability. Capabilities are per thread, so other
        // tests are not affected.
        let as_user = std::thread::spawn(move || {
            let mut own = capabilities(None).expect("capabilities");
            own.effective.remove(CapabilitySet::DAC_OVERRIDE | CapabilitySet::DAC_READ_SEARCH);
            set_capabilities(None, own).expect("capabilities can be dropped");
            options(None).configuration().expect_err("without a token the file is needed");
            options(Some("token".into())).configuration().expect("with a token the file is skipped");
        });
        as_user.join().expect("reads");
    }
}
