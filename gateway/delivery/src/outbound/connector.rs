//! Connects to another server. Uses TLS as the route requires, logs in at relay hosts, and limits the number
//! of deliveries that wait for a slow host.

use std::net::SocketAddr;
use std::time::Duration;

use sterna_gateway_smtp::client::ClientError;
use sterna_gateway_smtp::codec::parameter::SenderTls;
use sterna_storage_types::DomainName;
use tokio::time::Instant;

use super::connection::{ClientConnection, ConnectOptions, ConnectionError};
use super::host_status::HostStatus;
use super::relay_login::RelayLogin;
use super::request::DeliveryRequest;
use super::route_config::TlsPolicy;
use super::route_rules::RouteRule;

/// Opens connections and records the status of hosts.
pub(super) struct Connector {
    /// This server's name in EHLO.
    pub(super) helo_name: String,
    /// How long a delivery waits for a new connection to become ready. Only one delivery per address may wait
    /// longer.
    pub(super) greeting_timeout: Duration,
    pub(super) hosts: HostStatus,
}

impl Connector {
    /// Connects to one address of a host. A failure puts the address in backoff, except a timeout while the address
    /// has answered another connection.
    pub(super) async fn connect(
        &self,
        rule: &RouteRule,
        host: &str,
        address: SocketAddr,
        request: &DeliveryRequest,
    ) -> Result<ClientConnection, ConnectionError> {
        let is_optional = request.transaction.sender_tls == SenderTls::Optional;
        let tls = match rule.config.tls {
            // TLS has worked with this address recently. If it fails now, an attacker may be forcing a
            // downgrade, so TLS is required.
            TlsPolicy::Opportunistic if !is_optional && self.hosts.had_tls(address) => TlsPolicy::Required,
            TlsPolicy::Opportunistic if self.hosts.is_without_tls(address) => TlsPolicy::Off,
            policy => policy,
        };
        let helo_name = rule.config.helo_name.as_ref().map_or(self.helo_name.as_str(), DomainName::as_str);
        let options =
            ConnectOptions { host, address, helo_name, rule, sender: request.sender_key(), tls, login: None };
        let begun = Instant::now();
        let connected = match &rule.login {
            Some(login) => self.connect_with_login(options, login).await,
            None => self.connect_with_fallback(options).await,
        };
        match &connected {
            Ok(connection) => {
                self.hosts.record_success(address);
                if connection.is_secured {
                    self.hosts.tls_succeeded(address);
                }
            }
            Err(error) if error.is_timeout() && self.hosts.has_answered_since(address, begun) => {}
            Err(ConnectionError::Connect(_) | ConnectionError::Io(_) | ConnectionError::Closed) => {
                self.hosts.record_failure(address, Instant::now());
            }
            Err(error @ (ConnectionError::Tls(_) | ConnectionError::Dialogue(ClientError::NoTls))) => {
                // Meaning: `error` has the cause. If the route requires TLS, the host has no valid
                // certificate for its name, or offers no TLS at this port. If the route does not require TLS,
                // the mail is deferred because TLS to this host has worked within the last day, so an
                // attacker may be blocking TLS now.
                // Remedy: if the route requires TLS, correct its `host`, `port`, `tls` or `authority`.
                // Otherwise do nothing: after a day mail is sent without TLS.
                tracing::warn!(
                    host, %address, %error,
                    "TLS failed, mail deferred: TLS is required, or has recently worked with this host"
                );
            }
            Err(ConnectionError::Source(source, error)) => {
                // Meaning: the machine does not have the address.
                // Remedy: correct `source_addresses`.
                tracing::warn!(
                    %source, %error,
                    "cannot bind to the route's source address, mail on this route deferred"
                );
            }
            Err(_) => {}
        }
        connected
    }

    /// Connects and logs in. If the login is refused, the same password is not tried again for a while.
    async fn connect_with_login(
        &self,
        options: ConnectOptions<'_>,
        login: &RelayLogin,
    ) -> Result<ClientConnection, ConnectionError> {
        let credentials = login.credentials().await.map_err(ConnectionError::Login)?;
        let password = credentials.password.clone();
        let connected = self.open(ConnectOptions { login: Some(credentials), ..options }).await;
        match connected {
            Err(ConnectionError::Dialogue(
                error @ (ClientError::LoginRefused(_) | ClientError::LoginNotOffered),
            )) => {
                login.record_failure(Some(password), &error.to_string());
                Err(ConnectionError::Login(error.to_string()))
            }
            Ok(connection) => {
                login.record_success();
                Ok(connection)
            }
            other => other,
        }
    }

    /// Connects. If TLS is optional and the handshake fails, connects again without TLS (RFC 7435 §3).
    async fn connect_with_fallback(
        &self,
        options: ConnectOptions<'_>,
    ) -> Result<ClientConnection, ConnectionError> {
        match self.open(options.clone()).await {
            Err(ConnectionError::Tls(error)) if options.tls == TlsPolicy::Opportunistic => {
                let host = options.host;
                let address = options.address;
                // Meaning: TLS does not work with another mail server.
                tracing::info!(host, %address, %error, "TLS handshake failed, retrying without TLS");
                self.hosts.tls_failed(address);
                self.open(ConnectOptions { tls: TlsPolicy::Off, ..options }).await
            }
            other => other,
        }
    }

    /// Opens a connection. If the host is slow, only one delivery waits for the full timeouts of RFC 5321
    /// §4.5.3.2. All other deliveries go on to the next address, so that they do not delay other mail.
    async fn open(&self, options: ConnectOptions<'_>) -> Result<ClientConnection, ConnectionError> {
        let hosts = &self.hosts;
        let address = options.address;
        let begun = Instant::now();
        let mut opening = std::pin::pin!(ClientConnection::open(options));
        if let Ok(opened) = tokio::time::timeout(self.greeting_timeout, &mut opening).await {
            return opened;
        }
        if !hosts.has_answered_since(address, begun) {
            hosts.record_failure(address, Instant::now());
        }
        match hosts.try_wait_for_slow_host(address) {
            Some(_permit) => opening.await,
            None => Err(ConnectionError::Io(std::io::ErrorKind::TimedOut.into())),
        }
    }
}
