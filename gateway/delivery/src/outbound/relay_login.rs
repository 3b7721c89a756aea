//! Login at a relay host: reads the password, and backs off after a failure, since providers lock accounts
//! after many wrong passwords.

use parking_lot::Mutex;
use sterna_gateway_smtp::client::ClientCredentials;
use sterna_storage_types::{Backoff, Secret};
use tokio::time::Instant;

use super::host_status::{HOST_FIRST_BACKOFF, HOST_MAX_BACKOFF};
use super::route_config::LoginConfig;

/// The login of one route.
pub(super) struct RelayLogin {
    config: LoginConfig,
    failed: Mutex<Option<FailedLogin>>,
}

struct FailedLogin {
    /// The password of the failed login; `None` if the password could not be read.
    password: Option<Secret<String>>,
    reason: String,
    until: Instant,
    backoff: Backoff,
}

impl RelayLogin {
    pub(super) fn new(config: LoginConfig) -> Self {
        Self { config, failed: Mutex::default() }
    }

    /// Reads the password and returns the credentials. While the login is in backoff, returns the reason for
    /// the last failure instead. A changed password ends the backoff.
    pub(super) async fn credentials(&self) -> Result<ClientCredentials, String> {
        let source = &self.config.password;
        let password = match source.read().await {
            Ok(password) => password,
            Err(error) => {
                let reason = format!("cannot read the password from {source}: {error}");
                self.record_failure(None, &reason);
                return Err(reason);
            }
        };
        if let Some(failed) = &*self.failed.lock() {
            let is_same = failed.password.as_ref().is_some_and(|old| old.expose() == password.expose());
            if is_same && Instant::now() < failed.until {
                return Err(failed.reason.clone());
            }
        }
        Ok(ClientCredentials { login: self.config.name.clone(), password })
    }

    pub(super) fn record_success(&self) {
        *self.failed.lock() = None;
    }

    /// Starts a backoff. The reason is logged once per backoff.
    pub(super) fn record_failure(&self, password: Option<Secret<String>>, reason: &str) {
        let now = Instant::now();
        let mut failed = self.failed.lock();
        let is_same = |old: &FailedLogin| match (&old.password, &password) {
            (Some(old), Some(new)) => old.expose() == new.expose(),
            (old, new) => old.is_none() && new.is_none(),
        };
        let mut backoff = Backoff::new(HOST_FIRST_BACKOFF, HOST_MAX_BACKOFF);
        if let Some(last) = failed.as_ref().filter(|last| is_same(last)) {
            // Parallel deliveries fail together, so their failures count as one.
            if now < last.until {
                return;
            }
            backoff = last.backoff;
        }
        let until = now + backoff.next_delay();
        *failed = Some(FailedLogin { password, reason: reason.to_owned(), until, backoff });
        let login = &self.config.name;
        let source = &self.config.password;
        // Meaning: the relay host refused the login, or the password cannot be read (see `reason`). No mail
        // is returned to its sender. The next login is tried after a backoff of 30 seconds to 15 minutes, or
        // earlier if the password changes.
        // Remedy: correct `login` or the password.
        tracing::warn!(login, password_file = %source, reason, "login at the relay host failed, mail deferred");
    }
}

#[cfg(test)]
mod tests {
    use sterna_gateway_login::PasswordSource;

    use super::*;

    #[tokio::test]
    async fn new_password_ends_login_backoff() {
        let folder = tempfile::tempdir().expect("a folder");
        let password_file = folder.path().join("password");
        let password = PasswordSource::File(password_file.clone());
        let login = RelayLogin::new(LoginConfig { name: "us".into(), password });
        let read = async || login.credentials().await.map(|found| found.password.expose().clone());
        let write = |text: &str| std::fs::write(&password_file, text).expect("written");
        assert!(read().await.is_err_and(|reason| reason.contains("No such file")));
        for (text, problem) in [("\n", "empty"), ("a\nb\n", "only"), (&"x".repeat(1025)[..], "1024 octets")] {
            write(text);
            assert!(read().await.is_err_and(|reason| reason.contains(problem)), "{text:?}");
        }
        write(" old word\r\n");
        assert_eq!(read().await.as_deref(), Ok(" old word"));
        login.record_failure(Some(Secret::new(" old word".into())), "535 no");
        assert_eq!(read().await, Err("535 no".into()));
        write("new");
        assert_eq!(read().await.as_deref(), Ok("new"));
        write(" old word");
        login.record_success();
        assert_eq!(read().await.as_deref(), Ok(" old word"));
    }
}
