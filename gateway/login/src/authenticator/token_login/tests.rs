//! Tests logins by token against an identity provider on loopback. Each test sets the provider's answers.

use std::collections::HashMap;
use std::convert::Infallible;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use rustls::ServerConfig;
use rustls_pki_types::PrivatePkcs8KeyDer;
use serde_json::{Value, json};
use sterna_storage_directory::{Directory, NewAccount, NewDomain};
use sterna_storage_kv::{Database, MemoryEngine};
use sterna_storage_types::Timestamp;
use tempfile::TempDir;
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;

use super::*;
use crate::provider_client::IDENTITY_PROVIDER_OCTETS;
use crate::{ClaimRules, IdentityProviderConfig, IntrospectionConfig, LoginConfig, PasswordSource};

const DISCOVERY: &str = "/.well-known/openid-configuration";

#[derive(Clone)]
enum Answer {
    Text(u16, String),
    /// Never answers. Stops the test's clock, which then jumps to the next timeout.
    Silence,
}

fn document(value: &Value) -> Answer {
    Answer::Text(200, value.to_string())
}

#[derive(Default)]
struct State {
    /// The answer for each request path.
    answers: HashMap<&'static str, Answer>,
    /// Authorization and body of each POST.
    posted: Vec<(String, String)>,
}

struct Provider {
    state: Arc<Mutex<State>>,
    issuer: String,
    folder: TempDir,
}

impl Provider {
    async fn start() -> Self {
        let own = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).expect("a certificate");
        let folder = tempfile::tempdir().expect("a folder");
        std::fs::write(folder.path().join("ca.pem"), own.cert.pem()).expect("writable");
        std::fs::write(folder.path().join("secret"), "a:b c\n").expect("writable");
        let key = PrivatePkcs8KeyDer::from(own.signing_key.serialize_der());
        let tls = ServerConfig::builder().with_no_client_auth();
        let tls = tls.with_single_cert(vec![own.cert.der().clone()], key.into()).expect("a valid key");
        let tls = TlsAcceptor::from(Arc::new(tls));
        let state = Arc::<Mutex<State>>::default();
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let issuer = format!("https://{}", listener.local_addr().expect("bound"));
        let provider = Self { state: state.clone(), issuer: issuer.clone(), folder };
        let keys = format!("{issuer}/keys");
        let check = format!("{issuer}/check");
        let discovery = json!({"issuer": issuer, "jwks_uri": keys, "introspection_endpoint": check});
        provider.answer(DISCOVERY, document(&discovery));
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let stream = tls.accept(stream).await.expect("a handshake");
                let state = state.clone();
                let service = service_fn(move |request| respond(state.clone(), request));
                let server = hyper::server::conn::http1::Builder::new();
                tokio::spawn(server.serve_connection(TokioIo::new(stream), service));
            }
        });
        provider
    }

    fn answer(&self, path: &'static str, answer: Answer) {
        self.state.lock().answers.insert(path, answer);
    }

    /// Makes the provider report every token as a valid token of ann@a.example. `changes` overrides fields of
    /// that answer.
    fn confirm(&self, changes: &Value) {
        let mut info = json!({"active": true, "aud": "mail", "client_id": "phone", "sub": "1"});
        (info["email"], info["email_verified"]) = ("ann@a.example".into(), true.into());
        info.as_object_mut().expect("an object").extend(changes.as_object().expect("an object").clone());
        self.answer("/check", document(&info));
    }

    fn posted(&self) -> Vec<(String, String)> {
        self.state.lock().posted.clone()
    }

    fn config(&self, domain: &str) -> IdentityProviderConfig {
        let secret = PasswordSource::File(self.folder.path().join("secret"));
        IdentityProviderConfig {
            issuer: self.issuer.clone(),
            rules: ClaimRules {
                audience: vec!["mail".into()],
                clients: vec!["phone".into()],
                claim: "email".into(),
                trust_addresses: false,
                hosted_domain: crate::HostedDomain::Ignored,
                source_id_claims: Vec::new(),
            },
            binds_subject: true,
            console: None,
            domains: vec![domain.parse().expect("a name")],
            authority: Some(self.folder.path().join("ca.pem")),
            introspection: Some(IntrospectionConfig { client_id: "sterna".into(), secret, url: None }),
        }
    }

    /// Returns a token that names this provider, without a valid signature.
    fn jwt(&self) -> String {
        let parts = [json!({"alg": "ES256", "kid": "one"}), json!({"iss": self.issuer}), json!("signature")];
        parts.map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".")
    }
}

async fn respond(
    state: Arc<Mutex<State>>,
    request: Request<Incoming>,
) -> Result<Response<String>, Infallible> {
    let (head, body) = request.into_parts();
    let body = body.collect().await.expect("a body").to_bytes();
    if let Some(login) = head.headers.get("authorization") {
        let login = login.to_str().expect("ASCII").to_owned();
        state.lock().posted.push((login, String::from_utf8_lossy(&body).into_owned()));
    }
    let answer = state.lock().answers[head.uri.path()].clone();
    let Answer::Text(status, text) = answer else {
        tokio::time::pause();
        return std::future::pending().await;
    };
    Ok(Response::builder().status(status).header("location", "/elsewhere").body(text).expect("valid"))
}

/// Creates an authenticator with these providers and the account ann@a.example.
async fn authenticator(identity_providers: Vec<IdentityProviderConfig>) -> Authenticator {
    let directory = Directory::open(Database::new(MemoryEngine::new())).await.expect("opens");
    directory.create_domain(NewDomain::named("a.example".parse().expect("name"))).await.expect("made");
    let new = NewAccount::at("ann@a.example".parse().expect("address"));
    directory.create_account(new, async |_, _| Ok(())).await.expect("made");
    Authenticator::new(directory, &LoginConfig { identity_providers, ..LoginConfig::default() })
        .expect("valid")
}

async fn log_in(authenticator: &Authenticator, login: &str, token: &str) -> Result<(), LoginError> {
    authenticator.verify_token(login, &Secret::new(token.to_owned()), [192, 0, 2, 1].into()).await.map(drop)
}

/// Returns provider responses that are invalid both as token information and as keys.
fn nonsense() -> Vec<Answer> {
    let valid = json!({"active": true, "client_id": "mail", "email": "ann@a.example"}).to_string();
    let long = valid.clone() + &" ".repeat(IDENTITY_PROVIDER_OCTETS);
    let deep = format!(r#"{{"active":true,"keys":{}"#, "[".repeat(100_000));
    let texts = ["", "<html>", "[]", "{}", r#"{"active":"true"}"#, r#"{"keys":[]}"#, &long, &deep];
    let statuses = [401, 503, 307].map(|status| Answer::Text(status, valid.clone()));
    texts.map(|text| Answer::Text(200, text.to_owned())).into_iter().chain(statuses).collect()
}

#[tokio::test]
async fn provider_is_asked_once_for_each_token() {
    let provider = Provider::start().await;
    let authenticator = authenticator(vec![provider.config("a.example")]).await;
    provider.confirm(&json!({}));
    for login in ["", "ann", "ann@A.example"] {
        assert_eq!(log_in(&authenticator, login, "a+b&c=").await, Ok(()), "{login}");
    }
    let login = format!("Basic {}", STANDARD.encode("sterna:a%3Ab+c"));
    assert_eq!(provider.posted(), [(login, "token=a%2Bb%26c%3D&token_type_hint=access_token".to_owned())]);
    assert_eq!(log_in(&authenticator, "", &provider.jwt()).await, Ok(()));
}

#[tokio::test]
async fn only_active_access_tokens_log_in() {
    let provider = Provider::start().await;
    let authenticator = authenticator(vec![provider.config("a.example")]).await;
    let now = Timestamp::now().as_secs();
    for changes in [
        json!({"active": false}),
        json!({"exp": now - 3600}),
        json!({"nbf": now + 3600}),
        json!({"iss": "https://other.example"}),
        json!({"client_id": "wiki"}),
        json!({"client_id": null}),
        json!({"aud": "wiki"}),
        json!({"aud": null, "azp": "mail", "client_id": "mail"}),
        json!({"email_verified": null}),
        json!({"email_verified": "false"}),
        json!({"typ": "ID"}),
        json!({"token_type": "id_token"}),
        json!({"nonce": "n"}),
        json!({"token_use": "refresh_token"}),
        json!({"email": "bob@a.example"}),
    ] {
        provider.confirm(&changes);
        assert_eq!(
            log_in(&authenticator, "", &changes.to_string()).await,
            Err(LoginError::Invalid),
            "{changes}"
        );
    }
    provider.confirm(&json!({"exp": now + 3600, "nbf": now, "iss": provider.issuer, "token_type": "Bearer"}));
    assert_eq!(log_in(&authenticator, "", "valid").await, Ok(()));
    provider.confirm(&json!({"sub": "2"}));
    assert_eq!(log_in(&authenticator, "", "of another user").await, Err(LoginError::Invalid));
}

#[tokio::test]
async fn token_reaches_only_provider_of_its_login() {
    let other = Provider::start().await;
    let own = Provider::start().await;
    let authenticator = authenticator(vec![other.config("b.example"), own.config("a.example")]).await;
    own.confirm(&json!({}));
    for login in ["", "ann@c.example"] {
        assert_eq!(log_in(&authenticator, login, "opaque").await, Err(LoginError::Invalid), "{login}");
    }
    assert_eq!(log_in(&authenticator, "ann", "opaque").await, Ok(()));
    assert_eq!((other.posted().len(), own.posted().len()), (0, 1));
    other.confirm(&json!({}));
    assert_eq!(
        log_in(&authenticator, "x@b.example", "opaque").await,
        Err(LoginError::Invalid),
        "the token names an account outside the provider's domain"
    );
}

#[tokio::test]
async fn nonsense_of_provider_is_no_wrong_token() {
    let provider = Provider::start().await;
    let local = IdentityProviderConfig { introspection: None, ..provider.config("a.example") };
    let asking = authenticator(vec![provider.config("a.example")]).await;
    provider.answer("/elsewhere", Answer::Text(404, String::new()));
    for (number, answer) in nonsense().into_iter().enumerate() {
        provider.answer("/check", answer.clone());
        provider.answer("/keys", answer);
        assert_eq!(log_in(&asking, "", "opaque").await, Err(LoginError::Unavailable), "{number}");
        // Use a new authenticator, since a failed request for keys is not repeated at once.
        let checking = authenticator(vec![local.clone()]).await;
        assert_eq!(log_in(&checking, "", &provider.jwt()).await, Err(LoginError::Unavailable), "{number}");
    }
    assert_eq!(provider.posted().len(), nonsense().len(), "redirects are not followed");
    provider.confirm(&json!({}));
    assert_eq!(log_in(&asking, "", "opaque").await, Ok(()), "failures are not cached");
}

#[tokio::test]
async fn silent_provider_is_no_wrong_token() {
    for path in [DISCOVERY, "/check", "/keys"] {
        let provider = Provider::start().await;
        let mut config = provider.config("a.example");
        config.introspection.take_if(|_| path == "/keys");
        let authenticator = authenticator(vec![config]).await;
        provider.answer(path, Answer::Silence);
        assert_eq!(log_in(&authenticator, "", &provider.jwt()).await, Err(LoginError::Unavailable), "{path}");
        tokio::time::resume();
    }
}
