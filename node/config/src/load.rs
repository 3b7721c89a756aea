//! Reads the configuration file: parses it, checks it, and resolves its paths.

use std::path::Path;

use super::acme::ChallengeKind;
use super::environment::Environment;
use super::error::ConfigErrors;
use super::ldap::LdapSection;
use super::oidc::OidcSection;
use super::outbound_route::RouteSection;
use super::sections::any_address;
use super::settings::Config;
use super::sql::SqlSection;
use super::{right_form, toml_text, trial, validate};

impl Config {
    /// Reads and checks a file. Relative paths in it are resolved from the file's folder.
    pub fn load(path: &Path) -> Result<Self, ConfigErrors> {
        Ok(Self::load_with_text(path)?.0)
    }

    /// Like [`Config::load`], and also returns the file's text.
    pub(super) fn load_with_text(path: &Path) -> Result<(Self, String), ConfigErrors> {
        let text = std::fs::read_to_string(path)
            .map_err(|error| ConfigErrors::of_file(path, format!("cannot be read: {error}")))?;
        let mut config =
            Self::parse_with(&text, &Environment::read()).map_err(|errors| errors.within(path))?;
        let folder = path.parent().unwrap_or(Path::new("."));
        config.resolve_paths(folder);
        Ok((config, text))
    }

    /// Parses and checks a text. Leaves relative paths unchanged.
    pub fn parse(text: &str) -> Result<Self, ConfigErrors> {
        Self::parse_with(text, &Environment::default())
    }

    /// Like [`Config::parse`], with settings from environment variables.
    pub(super) fn parse_with(text: &str, environment: &Environment) -> Result<Self, ConfigErrors> {
        let mut config: Self = toml_text::parse(text).map_err(|error| {
            let mut errors = ConfigErrors::of_toml(text, &error);
            right_form::add_to(&mut errors.errors[0], text);
            errors
        })?;
        let mut wrong = environment.apply(&mut config.cluster);
        config.open_challenge_port();
        wrong.extend(validate::check(&config));
        if wrong.is_empty() { Ok(config) } else { Err(ConfigErrors::of_keys(text, wrong)) }
    }

    /// Returns warnings about valid settings that probably are mistakes.
    pub fn warnings(&self) -> Vec<String> {
        let trial = self.is_trial.then(|| trial::NOTICE.to_owned());
        trial.into_iter().chain(validate::warnings(self)).chain(validate::short_host_name(self)).collect()
    }

    /// Adds a listen address for the port on which the certificate authority checks the ACME challenge. Does
    /// nothing if the configuration already has listen addresses for the challenge's protocol.
    fn open_challenge_port(&mut self) {
        let (addresses, port) = match self.acme.challenge {
            ChallengeKind::Http => (&mut self.public.http, 80),
            ChallengeKind::TlsAlpn => (&mut self.public.https, 443),
            ChallengeKind::Dns => return,
        };
        if self.acme.enabled && addresses.is_empty() {
            *addresses = any_address(port);
        }
    }

    pub(super) fn resolve_paths(&mut self, folder: &Path) {
        let paths = [
            &mut self.http.token_file,
            &mut self.metadata.cluster_file,
            &mut self.metadata.client_library,
            &mut self.metadata.client_library_folder,
            &mut self.cluster.secret_file,
            &mut self.failover.secret_file,
            &mut self.doctor.authority,
            &mut self.push.authority,
            &mut self.webhooks.authority,
            &mut self.import.authority,
        ];
        let paths = paths.into_iter().flatten().chain([&mut self.server.data]);
        let paths =
            paths.chain(self.filters.learning.rspamd_password.as_mut().and_then(|source| source.file_mut()));
        let paths = paths.chain([&mut self.sendmail.spool, &mut self.sendmail.aliases]);
        let paths = paths.chain(self.dns.zone.iter_mut().map(|zone| &mut zone.key_file));
        let routes = self.outbound.route.iter_mut().flat_map(RouteSection::paths);
        let directories = self.login.ldap.iter_mut().flat_map(LdapSection::paths);
        let directories = directories.chain(self.login.oidc.iter_mut().flat_map(OidcSection::paths));
        let directories = directories.chain(self.login.sql.iter_mut().flat_map(SqlSection::paths));
        let paths = paths.chain(directories).chain(self.tls.paths()).chain(self.acme.paths());
        for path in paths
            .chain(self.bodies.paths())
            .chain(self.standby.paths())
            .chain(self.backup.paths())
            .chain(routes)
        {
            *path = folder.join(&*path);
        }
    }
}
