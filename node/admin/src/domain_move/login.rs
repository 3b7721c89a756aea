//! Logs in at the old server as one of its users.

use std::path::PathBuf;
use std::sync::Arc;

use sterna_node_api::{MasterUserView, MicrosoftApplicationView, MoveCredentialsView};
use sterna_node_import::imap::{Guard, ImapServer, LoginProof, MasterUser, Security};
use sterna_node_import::tokens::{Application, Service, Tokens};
use sterna_storage_auxiliary::domain_moves::{Encryption, MoveSource, MovingAccount};
use sterna_storage_types::{Address, DomainId, Error, Secret};

use super::extras::{self, DavPlace, DavUser};
use super::pattern::{login_name, separates_domains};
use crate::mail_imports::account::OwnAccount;
use crate::mail_imports::{ImportError, ImportResult, ImportState};

/// What all accounts of a move log in with.
pub(crate) enum Login {
    Master(MasterUser, Option<DavUser>),
    /// Each account has its own password.
    Passwords,
    Application(Arc<Tokens>),
}

impl Login {
    /// Checks the form of the credentials. Sends no request.
    pub(crate) fn new(state: &Arc<ImportState>, view: &MoveCredentialsView) -> ImportResult<Self> {
        let application = match (&view.master, &view.passwords, &view.microsoft, &view.google_key) {
            (Some(master), None, None, None) => return master_login(master),
            (None, Some(_), None, None) => return Ok(Self::Passwords),
            (
                None,
                None,
                Some(MicrosoftApplicationView { tenant, client_id, secret, login_service }),
                None,
            ) => Application::Microsoft {
                tenant: tenant.clone(),
                client_id: client_id.clone(),
                secret: Secret::new(secret.clone()),
                authority: login_service.clone(),
            },
            (None, None, None, Some(key)) => Application::Google { key: Secret::new(key.clone()) },
            _ => {
                return Err(ImportError::invalid(
                    "give exactly one of master, passwords, microsoft and google_key",
                ));
            }
        };
        let tokens = extras::tokens(state, application);
        Ok(Self::Application(Arc::new(tokens.map_err(|error| ImportError::invalid(error.to_string()))?)))
    }

    /// Decrypts the credentials of a move.
    pub(crate) async fn of_move(state: &Arc<ImportState>, domain: DomainId) -> ImportResult<Self> {
        let secret = state.domain_moves.common_secret(domain).await?;
        let secret = secret.ok_or_else(|| Error::NotFound("move".into()))?;
        // The parser's error could quote a secret.
        let view = serde_json::from_slice::<MoveCredentialsView>(secret.expose());
        Self::new(state, &view.map_err(|_| ImportError::invalid("the stored credentials cannot be read"))?)
    }

    /// Returns the credential for a user, or `None` if that needs the user's own password.
    pub(crate) fn common_proof(&self) -> Option<LoginProof> {
        match self {
            Self::Master(master, _) => Some(LoginProof::Master(master.clone())),
            Self::Passwords => None,
            Self::Application(tokens) => Some(LoginProof::Tokens(tokens.clone().source(Service::Mail))),
        }
    }

    /// Returns whether the credential could open the mailbox of another customer for an address of this domain.
    pub(crate) fn may_reach_others(&self, source: &MoveSource) -> bool {
        !matches!(self, Self::Passwords) && !separates_domains(&source.login, source.dav_url.as_deref())
    }

    pub(crate) fn tokens(&self) -> Option<Arc<Tokens>> {
        match self {
            Self::Application(tokens) => Some(tokens.clone()),
            Self::Master(..) | Self::Passwords => None,
        }
    }

    pub(crate) fn dav_user(&self) -> Option<&DavUser> {
        match self {
            Self::Master(_, dav_user) => dav_user.as_ref(),
            Self::Passwords | Self::Application(_) => None,
        }
    }

    /// Returns where the user with this address has its calendars and contacts.
    pub(crate) fn dav_place(&self, url: &str, address: &Address) -> DavPlace {
        match names_user(url) {
            true => DavPlace::Principal(principal_url(url, address), self.dav_user().cloned()),
            false => DavPlace::Server(url.to_owned()),
        }
    }
}

fn master_login(view: &MasterUserView) -> ImportResult<Login> {
    let separator = view.separator.as_deref().map(str::parse::<char>).transpose();
    let separator = separator.map_err(|_| ImportError::invalid("the separator must be one character"))?;
    let mut texts =
        [&view.login, &view.password].into_iter().chain(&view.dav_login).chain(&view.dav_password);
    if texts.any(|text| text.is_empty() || text.contains(char::is_control)) {
        return Err(ImportError::invalid("the master user needs a name and a password, each on one line"));
    }
    let dav_user = view.dav_login.clone().map(|login| DavUser {
        login,
        password: Secret::new(view.dav_password.as_ref().unwrap_or(&view.password).clone()),
    });
    let master =
        MasterUser { login: view.login.clone(), password: Secret::new(view.password.clone()), separator };
    Ok(Login::Master(master, dav_user))
}

/// Returns whether a URL is a pattern. Neither variable is an escape of a URL.
pub(crate) fn names_user(url: &str) -> bool {
    url.contains("%u") || url.contains("%n")
}

/// Fills in a pattern of URLs. Returns `None` if an address could lead to another host, or to another user's path.
pub(crate) fn principal_url(pattern: &str, address: &Address) -> Option<String> {
    let (host, _) = pattern.split_once("://")?.1.split_once('/')?;
    let name = address.local_part();
    let is_plain =
        !name.starts_with('.') && name.chars().all(|one| one.is_alphanumeric() || ".-_+'".contains(one));
    login_name(pattern, address).filter(|_| is_plain && !host.is_empty() && !host.contains('%'))
}

/// One user at the old server, and the account that it becomes.
pub(crate) struct OldUser {
    source: MoveSource,
    login: String,
    known_as: Option<String>,
    proof: LoginProof,
    authority: Option<PathBuf>,
    pub(crate) target: Arc<OwnAccount>,
}

impl OldUser {
    /// `address` is the user's address at the old server.
    pub(crate) fn new(
        state: &ImportState,
        source: &MoveSource,
        address: &Address,
        proof: LoginProof,
        target: OwnAccount,
    ) -> Self {
        Self {
            source: source.clone(),
            // A move does not start with an invalid pattern.
            login: login_name(&source.login, address).unwrap_or_default(),
            known_as: None,
            proof,
            authority: state.imports.authority.clone(),
            target: Arc::new(target),
        }
    }

    /// Makes imports continue the links of an account, whatever its login is now.
    pub(crate) fn with_links_of(self, entry: &MovingAccount) -> Self {
        let first = login_name(&self.source.login, entry.first_address());
        let known_as = match entry.replaced_mailboxes {
            0 => first,
            number => first.map(|first| format!("{first}\n{number}")),
        };
        Self { known_as, ..self }
    }

    /// Returns the login name.
    pub(crate) fn login(&self) -> &str {
        &self.login
    }

    /// Returns what a connection needs. Its guard allows only the addresses to which imports may connect.
    pub(crate) fn server(&self) -> ImapServer {
        let guard: Arc<dyn Guard> = self.target.clone();
        ImapServer {
            host: self.source.host.clone(),
            port: self.source.port,
            security: match self.source.encryption {
                Encryption::Tls => Security::Tls,
                Encryption::Starttls => Security::Starttls,
                Encryption::Cleartext => Security::None,
            },
            authority: self.authority.clone(),
            any_certificate: self.source.any_certificate,
            login: self.login.clone(),
            known_as: self.known_as.clone(),
            proof: self.proof.clone(),
            keeps_trying: false,
            guard: Some(guard),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_stays_within_its_path() {
        let url = |pattern: &str, address: &str| principal_url(pattern, &address.parse().expect("valid"));
        let wanted = "https://dav.example/a.example/ann.lee/";
        assert_eq!(url("https://dav.example/%d/%n/", "ann.lee@a.example").as_deref(), Some(wanted));
        for pattern in ["https://%n.example/", "https:///%n/", "https://dav.example%n"] {
            assert_eq!(url(pattern, "ann@a.example"), None, "{pattern}");
        }
        for address in ["bob/work@a.example", "bob?@a.example", "bob#@a.example"] {
            assert_eq!(url("https://dav.example/%n/", address), None, "{address}");
        }
    }
}
