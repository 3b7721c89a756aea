//! Sends requests by HTTP or HTTPS, and keeps credentials from servers that must not get them.
//!
//! The client uses hyper directly. reqwest normalizes URLs, and so cannot name a script that is called `.` or
//! `..`, or an IPv6 address with a zone.

use std::error::Error;
use std::io;
use std::net::IpAddr;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, bail, ensure};
use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Incoming;
use hyper::{Response, StatusCode, Uri, header};
use hyper_rustls::HttpsConnector;
use hyper_util::client::legacy::Client as Pool;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use sterna_gateway_net::{VerifiedTls, client_tls};
use sterna_storage_types::{Secret, boxed};
use tokio::sync::Mutex;

use super::credential::{Credential, Session};
use super::failure::{Refusal, Temporary};
use super::requests;
use super::streams::{ADMIN_ANSWER_OCTETS, MessageStream, Progress, parse};
use crate::proof::{constant_time_eq, proof};
use crate::routes::request::{Request, UntypedRequest};
use crate::{LoginView, Page, ProgressLine, ProofView, SessionView, token_tls};

/// Page size that the command-line client requests for listings.
const CLI_PAGE_ITEMS: usize = 500;

/// Client of one server's admin API.
pub struct Client {
    base: String,
    credential: Credential,
    pool: Pool<HttpsConnector<HttpConnector>, Full<Bytes>>,
    /// When this client last confirmed its session. The lock lets only one of several requests ask the user.
    confirmed: Mutex<Option<Instant>>,
}

#[boxed]
impl Client {
    /// Creates a client. `base` is a URL such as `http://127.0.0.1:8425`, without a slash at its end. HTTPS trusts the
    /// system's CAs, those in the PEM file `authority`, and the [key of the admin token](token_tls). Only the admin
    /// token may go to another machine by HTTP.
    pub fn new(base: String, credential: Credential, authority: Option<&Path>) -> anyhow::Result<Self> {
        let url = base.parse::<Uri>().unwrap_or_default();
        let tls = match (url.scheme_str(), url.host()) {
            (Some("https"), Some(_)) => match &credential {
                Credential::AdminToken(token) => token_tls::client(token, client_tls::trusting(authority)?)?,
                _ => client_tls::verified(authority)?,
            },
            (Some("http"), Some(host)) => {
                ensure!(
                    is_loopback(host) || matches!(credential, Credential::AdminToken(_)),
                    "{base} has no encryption, so nothing was sent: an account needs https:// to reach another machine"
                );
                // Loading the system's CAs would delay each command.
                VerifiedTls::trusting(rustls::RootCertStore::empty())?.config().clone()
            }
            _ => bail!("{base}: expected a URL such as https://mail.example.org or http://127.0.0.1:8425"),
        };
        let mut tcp = HttpConnector::new();
        tcp.enforce_http(false);
        let pool = Pool::builder(TokioExecutor::new()).build(HttpsConnector::from((tcp, tls)));
        Ok(Self { base, credential, pool, confirmed: Mutex::new(None) })
    }

    /// Opens a session, and returns it with the value of [`Session::cookie`].
    pub async fn log_in(&self, login: &LoginView) -> anyhow::Result<(SessionView, Secret<String>)> {
        let request = requests::log_in(login).untyped;
        let response = self.response(&request).await?;
        let cookie = (response.headers().get_all(header::SET_COOKIE).iter())
            .filter_map(|field| field.to_str().ok()?.split(';').next())
            .find(|cookie| cookie.starts_with("sterna_session="))
            .map(|cookie| Secret::new(cookie.to_owned()))
            .context("this port does not serve administrators: set public.console = true on the server")?;
        Ok((parse(read_json(response).await?)?, cookie))
    }

    /// Returns the URL of the server.
    pub fn base(&self) -> &str {
        &self.base
    }

    /// Sends a request and returns the whole response.
    pub async fn send<T: DeserializeOwned>(&self, request: &Request<T>) -> anyhow::Result<T> {
        parse(self.json(&request.untyped).await?)
    }

    /// Like [`Self::send`], but returns `None` if the object does not exist.
    pub async fn find<T: DeserializeOwned>(&self, request: &Request<T>) -> anyhow::Result<Option<T>> {
        match self.send(request).await {
            Err(error) if Refusal::is(&error, "not_found") => Ok(None),
            found => found.map(Some),
        }
    }

    /// Sends a request, and returns the response as JSON with its entity tag.
    pub async fn send_tagged<T>(&self, request: &Request<T>) -> anyhow::Result<(Value, Option<String>)> {
        let response = self.response(&request.untyped).await?;
        let tag = response.headers().get("ETag").and_then(|tag| tag.to_str().ok()).map(str::to_owned);
        Ok((read_json(response).await?, tag))
    }

    /// Returns all items of a listing, fetched page by page.
    pub async fn list<T: DeserializeOwned>(&self, request: &Request<Page<T>>) -> anyhow::Result<Vec<T>> {
        self.list_first(request, usize::MAX).await
    }

    /// Returns the first `limit` items of a listing, fetched page by page.
    pub async fn list_first<T: DeserializeOwned>(
        &self,
        request: &Request<Page<T>>,
        limit: usize,
    ) -> anyhow::Result<Vec<T>> {
        parse(self.items(&request.untyped, limit).await?.into())
    }

    /// Starts a long operation.
    pub async fn start<T>(&self, request: &Request<ProgressLine<T>>) -> anyhow::Result<Progress<T>> {
        Ok(Progress::new(self.response(&request.untyped).await?.into_body()))
    }

    /// Starts a download of messages, which has no size limit.
    pub async fn download(&self, request: &Request<Bytes>) -> anyhow::Result<MessageStream> {
        Ok(MessageStream::new(self.response(&request.untyped).await?.into_body()))
    }

    #[boxed]
    async fn items(&self, request: &UntypedRequest, limit: usize) -> anyhow::Result<Vec<Value>> {
        let mut items = Vec::new();
        let mut after: Option<String> = None;
        while items.len() < limit {
            let mut request = request.clone();
            request.add_parameter("limit", &json!((limit - items.len()).min(CLI_PAGE_ITEMS)));
            request.add_parameter("after", &json!(after));
            let page: Page<Value> = parse(self.json(&request).await?)?;
            items.extend(page.items);
            after = page.next;
            if after.is_none() {
                break;
            }
        }
        Ok(items)
    }

    #[boxed]
    async fn json(&self, request: &UntypedRequest) -> anyhow::Result<Value> {
        read_json(self.response(request).await?).await
    }

    /// Returns a successful response, or fails with the API's error. Confirms the session if the server asks for that.
    #[boxed]
    async fn response(&self, request: &UntypedRequest) -> anyhow::Result<Response<Incoming>> {
        let began = Instant::now();
        let first = self.attempt(request).await;
        let Credential::Session(Session { ask_again, .. }) = &self.credential else { return first };
        if !first.as_ref().is_err_and(|error| Refusal::is(error, "confirmation_needed")) {
            return first;
        }
        let mut confirmed = self.confirmed.lock().await;
        if confirmed.is_none_or(|at| at < began) {
            let confirmation = requests::confirm_session(&ask_again()?).untyped;
            let answer = self.attempt(&confirmation).await;
            // Not a refusal, after which a command for many accounts would go on and ask for each.
            answer.map_err(|error| anyhow::anyhow!("the login was not confirmed: {error:#}"))?;
            *confirmed = Some(Instant::now());
        }
        drop(confirmed);
        self.attempt(request).await
    }

    #[boxed]
    async fn attempt(&self, request: &UntypedRequest) -> anyhow::Result<Response<Incoming>> {
        if let Credential::AdminToken(token) = &self.credential {
            self.verify_server(token).await?;
        }
        let head =
            request.tag.iter().fold(hyper::Request::builder(), |head, tag| head.header("If-Match", tag));
        let sent = self
            .credential
            .add_to(head)
            .method(&request.method)
            .uri(format!("{}/api/v1{}", self.base, request.target))
            .header("User-Agent", user_agent())
            .header("Content-Type", "application/json")
            .body(Full::from(request.body.clone()))?;
        let response = self.ask(sent).await?;
        if response.status().is_success() {
            return Ok(response);
        }
        let status = response.status();
        let body = Limited::new(response.into_body(), ADMIN_ANSWER_OCTETS).collect().await;
        let octets = body.map_err(|error| anyhow::anyhow!("{status}: {error}"))?.to_bytes();
        let answer: Value = serde_json::from_slice(&octets).unwrap_or_default();
        let mut kind = answer["error"]["kind"].as_str().unwrap_or_default();
        let mut message = match answer["error"]["message"].as_str() {
            Some(message) => message.to_owned(),
            None => format!("{} returned {status}", self.base),
        };
        match (&self.credential, kind) {
            (Credential::Session(_), "unauthorized") => {
                message = format!("your login has ended: run `sterna login {}` again", self.base);
            }
            (Credential::AccountToken(_), "unauthorized") => {
                message += ". Create a new token in My account, or use `sterna login`";
            }
            // Routes that create a credential ask for the password, unless the session is confirmed.
            (Credential::Session(_), "forbidden") if answer["error"]["field"] == "password" => {
                kind = "confirmation_needed";
            }
            _ => {}
        }
        match status {
            StatusCode::SERVICE_UNAVAILABLE | StatusCode::REQUEST_TIMEOUT => bail!(Temporary(message)),
            _ => bail!(Refusal { kind: kind.to_owned(), message }),
        }
    }

    /// Checks that the server knows the admin token, before the token is sent. The check is repeated for each
    /// request, because the server may have stopped and another local process may have taken its port.
    async fn verify_server(&self, token: &Secret<String>) -> anyhow::Result<()> {
        let nonce = format!("{:032x}", rand::random::<u128>());
        let target = requests::proof(&nonce).untyped.target;
        let request = hyper::Request::get(format!("{}/api/v1{target}", self.base)).body(Full::default())?;
        let response = self.ask(request).await?;
        if response.status() == StatusCode::SERVICE_UNAVAILABLE {
            bail!(Temporary(format!("{} is not accepting requests now", self.base)));
        }
        let body = Limited::new(response.into_body(), ADMIN_ANSWER_OCTETS).collect().await;
        let octets = body.map_err(|error| Temporary(format!("{}: {error}", self.base)))?.to_bytes();
        let right = proof(token, &nonce);
        let is_known = serde_json::from_slice::<ProofView>(&octets)
            .is_ok_and(|given| constant_time_eq(given.proof.as_bytes(), right.as_bytes()));
        if !is_known {
            bail!(
                "{} did not prove that it knows the admin token, so the token was not sent: it is another program, or a server with \
                 another token, or the public HTTPS port, which serves only accounts. Check the address and the \
                 token file, or use `sterna login`",
                self.base
            );
        }
        Ok(())
    }

    async fn ask(&self, request: hyper::Request<Full<Bytes>>) -> anyhow::Result<Response<Incoming>> {
        let answer = tokio::time::timeout(Duration::from_secs(120), self.pool.request(request)).await;
        match answer.with_context(|| Temporary(format!("no response from {}", self.base)))? {
            Err(error) if is_bad_certificate(&error) => Err(error).context(format!(
                "the certificate of {} is not valid, so nothing was sent. Check the name in the URL, and name a private \
                 CA with --server-authority. A port of http.tls_listen needs the admin token of its server",
                self.base
            )),
            answer => answer.with_context(|| {
                Temporary(format!(
                    "cannot connect to {}: the server is stopped, or it is a cluster node that waits for a quorum (see its log)",
                    self.base
                ))
            }),
        }
    }
}

/// Returns whether the host of a URL is this machine.
fn is_loopback(host: &str) -> bool {
    let address = host.trim_matches(['[', ']']).parse::<IpAddr>();
    host.eq_ignore_ascii_case("localhost") || address.is_ok_and(|address| address.is_loopback())
}

fn is_bad_certificate(error: &(dyn Error + 'static)) -> bool {
    // The `source` of an I/O error skips the error that it wraps.
    if let Some(inner) = error.downcast_ref::<io::Error>().and_then(io::Error::get_ref) {
        return is_bad_certificate(inner);
    }
    matches!(error.downcast_ref::<rustls::Error>(), Some(rustls::Error::InvalidCertificate(_)))
        || error.source().is_some_and(is_bad_certificate)
}

async fn read_json(response: Response<Incoming>) -> anyhow::Result<Value> {
    let body = Limited::new(response.into_body(), ADMIN_ANSWER_OCTETS).collect().await;
    let octets = body.map_err(|error| Temporary(format!("reading the response: {error}")))?.to_bytes();
    serde_json::from_slice(&octets).context("the response is not JSON")
}

/// Returns the `User-Agent`, which names this program and the user running it, for the server's log.
fn user_agent() -> String {
    let user = ["SUDO_USER", "USER", "LOGNAME"].iter().find_map(|name| std::env::var(name).ok());
    let user: String = user.unwrap_or_default().chars().filter(char::is_ascii_graphic).collect();
    format!("sterna/{} ({user})", env!("CARGO_PKG_VERSION"))
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    use super::*;

    /// Creating a client opens no connection.
    #[test]
    fn only_admin_token_leaves_machine_in_plaintext() {
        let is_allowed = |base: &str, credential| Client::new(base.to_owned(), credential, None).is_ok();
        let token = |text: &str| Credential::of_token(Secret::new(text.to_owned()));
        let of_account = format!("sterna_7.{}", "a".repeat(43));
        for base in ["http://127.0.0.1:8425", "http://[::1]:8425", "http://localhost", "https://mail.example"]
        {
            assert!(is_allowed(base, Credential::None) && is_allowed(base, token(&of_account)), "{base}");
        }
        for base in ["http://mail.example", "http://192.0.2.1:8425", "http://localhost@mail.example"] {
            assert!(!is_allowed(base, Credential::None) && !is_allowed(base, token(&of_account)), "{base}");
            assert!(is_allowed(base, token("sterna_chosen.by-the-operator")), "{base}");
        }
        for base in ["", "mail.example", "ftp://mail.example"] {
            assert!(!is_allowed(base, token("a-token-of-some-length")), "{base}");
        }
    }

    #[tokio::test]
    async fn token_is_not_sent_to_unverified_server() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let base = format!("http://{}", listener.local_addr().expect("bound"));
        let told = tokio::spawn(async move {
            let (mut socket, _) = listener.accept().await.expect("a client");
            let mut told = Vec::new();
            while socket.read_buf(&mut told).await.is_ok_and(|read| read > 0) {
                let answer = b"HTTP/1.1 200 OK\r\nContent-Length: 14\r\n\r\n{\"proof\":\"me\"}";
                let _ = socket.write_all(answer).await;
            }
            String::from_utf8(told).expect("text")
        });
        let token = Secret::new("a-token-of-some-length".to_owned());
        let client = Client::new(base, Credential::AdminToken(token), None).expect("a valid URL");
        let refused = client.send(&requests::domains()).await.expect_err("the server is not verified");
        assert!(refused.to_string().contains("did not prove that it knows the admin token"), "{refused:#}");
        drop(client);
        let told = told.await.expect("ends");
        assert!(told.contains("GET ") && !told.contains("a-token"), "{told}");
    }
}
