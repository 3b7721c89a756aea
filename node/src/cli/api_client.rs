//! HTTP client of the admin API.

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, bail};
use bytes::{Bytes, BytesMut};
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Incoming;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::client::legacy::Client as Pool;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use serde::Serialize;
use serde_json::Value;
use sterna_node_admin::http::auth;
use sterna_node_api::{ProgressLine, ProofView};
use sterna_node_config::Config;
use sterna_storage_types::Secret;

use super::args::GlobalOptions;
use super::failure::{Refusal, Temporary};
use super::output::Output;

/// Maximum size of an admin API response that the command-line client reads, in octets. In a streamed
/// response the limit applies to each line.
pub(super) const ADMIN_ANSWER_OCTETS: usize = 16 * 1024 * 1024;
/// Page size that the command-line client requests for listings.
const CLI_PAGE_ITEMS: usize = 500;

/// Client of one server's admin API.
pub(super) struct Client {
    base: String,
    token: Secret<String>,
    pool: Pool<HttpConnector, Full<Bytes>>,
}

impl Client {
    pub(super) fn new(place: &GlobalOptions, config: &Config) -> anyhow::Result<Self> {
        let base = match &place.server {
            Some(url) if url.starts_with("http://") => url.trim_end_matches('/').to_owned(),
            Some(url) => bail!("--server {url}: expected a URL such as http://127.0.0.1:8425"),
            None => format!("http://{}", first_address(config)?),
        };
        let token = match (&place.token_file, std::env::var("STERNA_TOKEN")) {
            (Some(file), _) => read_token(file)?,
            (None, Ok(token)) => Secret::new(token),
            (None, Err(_)) => read_token(&config.token_file())?,
        };
        Ok(Self { base, token, pool: Pool::builder(TokioExecutor::new()).build_http() })
    }

    /// Sends a request and returns the whole response.
    pub(super) async fn call(
        &self,
        method: Method,
        path: &str,
        body: Option<&impl Serialize>,
    ) -> anyhow::Result<Value> {
        read_json(self.send(method, path, body).await?).await
    }

    pub(super) async fn get(&self, path: &str) -> anyhow::Result<Value> {
        self.call(Method::GET, path, None::<&()>).await
    }

    pub(super) async fn delete(&self, path: &str) -> anyhow::Result<Value> {
        self.call(Method::DELETE, path, None::<&()>).await
    }

    /// Returns all items of a listing, fetched page by page.
    pub(super) async fn list_all(&self, path: &str) -> anyhow::Result<Vec<Value>> {
        self.list_matching(path, "").await
    }

    /// Returns all items of a listing that match `query`. Each parameter in `query` begins with `&`.
    pub(super) async fn list_matching(&self, path: &str, query: &str) -> anyhow::Result<Vec<Value>> {
        let mut items = Vec::new();
        let mut after = String::new();
        loop {
            let page = self.get(&format!("{path}?limit={}{query}{after}", CLI_PAGE_ITEMS)).await?;
            items.extend(page["items"].as_array().into_iter().flatten().cloned());
            match page["next"].as_str() {
                Some(next) => after = format!("&after={}", percent_encode(next)),
                None => return Ok(items),
            }
        }
    }

    /// Starts a long operation, shows its progress, and returns its result.
    pub(super) async fn stream_progress(
        &self,
        method: Method,
        path: &str,
        output: &Output,
        what: &str,
    ) -> anyhow::Result<Value> {
        let mut body = self.send(method, path, None::<&()>).await?.into_body();
        let mut pending = BytesMut::new();
        let mut shown = false;
        while let Some(frame) = body.frame().await {
            let frame = frame.context("reading the response")?;
            pending.extend_from_slice(frame.data_ref().map_or(&[], |octets| octets));
            while let Some(end) = pending.iter().position(|octet| *octet == b'\n') {
                let line = pending.split_to(end + 1);
                let progress =
                    serde_json::from_slice(&line).context("unexpected line in the progress response")?;
                if !matches!(progress, ProgressLine::<Value>::Done(_)) && shown {
                    output.progress_ends()?;
                }
                match progress {
                    ProgressLine::Done(things) => {
                        output.progress(what, things)?;
                        shown = true;
                    }
                    ProgressLine::Result(value) => return Ok(value),
                    ProgressLine::Error(error) => bail!("{}", error.message),
                }
            }
            if pending.len() > ADMIN_ANSWER_OCTETS {
                bail!("a line of the response is too long");
            }
        }
        bail!("the server closed the connection before the operation was complete")
    }

    /// Sends a body that is not JSON, and returns the JSON of the response.
    pub(super) async fn upload(&self, path: &str, octets: Bytes) -> anyhow::Result<Value> {
        read_json(self.send_octets(Method::POST, path, octets).await?).await
    }

    /// Sends a GET request and returns the response body as a stream, without a size limit.
    pub(super) async fn download(&self, path: &str) -> anyhow::Result<Incoming> {
        Ok(self.send_octets(Method::GET, path, Bytes::new()).await?.into_body())
    }

    async fn send(
        &self,
        method: Method,
        path: &str,
        body: Option<&impl Serialize>,
    ) -> anyhow::Result<Response<Incoming>> {
        let octets = body.map(serde_json::to_vec).transpose()?.unwrap_or_default();
        self.send_octets(method, path, octets.into()).await
    }

    async fn send_octets(
        &self,
        method: Method,
        path: &str,
        octets: Bytes,
    ) -> anyhow::Result<Response<Incoming>> {
        self.verify_server().await?;
        let request = Request::builder()
            .method(method)
            .uri(format!("{}/api/v1{path}", self.base))
            .header("Authorization", format!("Bearer {}", self.token.expose()))
            .header("User-Agent", user_agent())
            .header("Content-Type", "application/json")
            .body(Full::from(octets))?;
        let response = self.ask(request).await?;
        if response.status().is_success() {
            return Ok(response);
        }
        let status = response.status();
        let body = Limited::new(response.into_body(), ADMIN_ANSWER_OCTETS).collect().await;
        let octets = body.map_err(|error| anyhow::anyhow!("{status}: {error}"))?.to_bytes();
        let answer: Value = serde_json::from_slice(&octets).unwrap_or_default();
        let message = match answer["error"]["message"].as_str() {
            Some(message) => message.to_owned(),
            None => format!("{} returned {status}", self.base),
        };
        match status {
            StatusCode::SERVICE_UNAVAILABLE | StatusCode::REQUEST_TIMEOUT => bail!(Temporary(message)),
            _ => bail!(Refusal {
                kind: answer["error"]["kind"].as_str().unwrap_or_default().to_owned(),
                message
            }),
        }
    }

    /// Checks that the server knows the admin token, before the token is sent. The check is repeated for each
    /// request, because the server may have stopped and another local process may have taken its port.
    async fn verify_server(&self) -> anyhow::Result<()> {
        let nonce = format!("{:032x}", rand::random::<u128>());
        let request = Request::get(format!("{}/api/v1/proof/{nonce}", self.base)).body(Full::default())?;
        let response = self.ask(request).await?;
        if response.status() == StatusCode::SERVICE_UNAVAILABLE {
            bail!(Temporary(format!("{} is not accepting requests now", self.base)));
        }
        let body = Limited::new(response.into_body(), ADMIN_ANSWER_OCTETS).collect().await;
        let octets = body.map_err(|error| Temporary(format!("{}: {error}", self.base)))?.to_bytes();
        let right = auth::proof(&self.token, &nonce);
        let is_known = serde_json::from_slice::<ProofView>(&octets)
            .is_ok_and(|given| auth::constant_time_eq(given.proof.as_bytes(), right.as_bytes()));
        if !is_known {
            bail!(
                "{} did not prove that it knows the admin token, so the token was not sent: it is another program, a server with \
                 another token, or an older release. Check the address and the token file",
                self.base
            );
        }
        Ok(())
    }

    async fn ask(&self, request: Request<Full<Bytes>>) -> anyhow::Result<Response<Incoming>> {
        let answer = tokio::time::timeout(Duration::from_secs(120), self.pool.request(request)).await;
        answer
            .with_context(|| Temporary(format!("no response from {}", self.base)))?
            .with_context(|| {
                Temporary(format!(
                    "cannot connect to {}: the server is stopped, or it is a cluster node that waits for a quorum (see its log)",
                    self.base
                ))
            })
    }
}

async fn read_json(response: Response<Incoming>) -> anyhow::Result<Value> {
    let body = Limited::new(response.into_body(), ADMIN_ANSWER_OCTETS).collect().await;
    let octets = body.map_err(|error| Temporary(format!("reading the response: {error}")))?.to_bytes();
    serde_json::from_slice(&octets).context("the response is not JSON")
}

fn first_address(config: &Config) -> anyhow::Result<SocketAddr> {
    let mut address = *config
        .http
        .listen
        .first()
        .context("http.listen is empty in the configuration: set it, or use --server")?;
    if address.ip().is_unspecified() {
        address.set_ip(std::net::Ipv4Addr::LOCALHOST.into());
    }
    Ok(address)
}

/// Returns the `User-Agent`, which names this program and the user running it, for the server's log.
fn user_agent() -> String {
    let user = ["SUDO_USER", "USER", "LOGNAME"].iter().find_map(|name| std::env::var(name).ok());
    let user: String = user.unwrap_or_default().chars().filter(char::is_ascii_graphic).collect();
    format!("sterna/{} ({user})", env!("CARGO_PKG_VERSION"))
}

fn read_token(file: &Path) -> anyhow::Result<Secret<String>> {
    auth::load(file).with_context(|| {
        format!(
            "cannot read the admin token from {}: the server creates it at its first start; check --config and --token-file",
            file.display()
        )
    })
}

/// Builds a query string from the parameters that have a value. Each parameter begins with `&`.
pub(super) fn query_string<const N: usize>(parameters: [(&str, Option<String>); N]) -> String {
    let given = parameters.into_iter().filter_map(|(name, value)| Some((name, value?)));
    given.map(|(name, value)| format!("&{name}={}", percent_encode(&value))).collect()
}

/// Percent-encodes a part of a path or query (RFC 3986 §2.1). Only letters, digits and `-._~@` stay as they
/// are.
pub(super) fn percent_encode(text: impl AsRef<str>) -> String {
    let mut out = String::new();
    for octet in text.as_ref().bytes() {
        match octet {
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'.' | b'_' | b'~' | b'@' => {
                out.push(octet.into());
            }
            _ => out.push_str(&format!("%{octet:02X}")),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    use super::*;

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
        let client = Client { base, token, pool: Pool::builder(TokioExecutor::new()).build_http() };
        let refused = client.get("/domains").await.expect_err("the server is not verified");
        assert!(refused.to_string().contains("did not prove that it knows the admin token"), "{refused:#}");
        drop(client);
        let told = told.await.expect("ends");
        assert!(told.contains("GET ") && !told.contains("a-token"), "{told}");
    }

    #[test]
    fn addresses_are_percent_encoded_in_paths() {
        assert_eq!(percent_encode("ann+x@example.org"), "ann%2Bx@example.org");
        assert_eq!(percent_encode("a/b?c#d e\u{e4}"), "a%2Fb%3Fc%23d%20e%C3%A4");
    }
}
