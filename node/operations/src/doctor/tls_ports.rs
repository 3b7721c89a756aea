//! Tests TLS connections as a client: by STARTTLS to a mail host, and by implicit TLS to the ports for mail
//! programs and to another server for calendars.

use std::net::SocketAddr;
use std::path::Path;

use anyhow::ensure;
use futures::future::join_all;
use rustls_pki_types::ServerName;
use sterna_gateway_delivery::outbound::StrictSender;
use sterna_gateway_net::TlsError;
use sterna_gateway_net::client_tls::verified as verified_tls;
use sterna_gateway_net::dns::Resolver;
use sterna_node_api::finding::{Finding, State};
use sterna_node_api::{Text, text};
use sterna_node_config::Config;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

use super::lookup::{GREETING_TIMEOUT, addresses, read_greeting, unknown};

const HTTPS_PORT: u16 = 443;

/// A port with implicit TLS, as mail programs see it.
#[derive(Clone, Copy)]
pub(super) struct ClientPort {
    protocol: &'static str,
    port: u16,
    /// Expected start of the server's greeting on this port.
    greeting: &'static str,
}

impl ClientPort {
    /// Returns the ports of IMAP and submission, unless they are turned off.
    pub(super) fn all_of(config: &Config) -> Vec<Self> {
        let known = config.mail_services().into_iter().filter_map(|(service, port)| match service {
            "imaps" => Some(Self { protocol: "IMAP", port, greeting: "* OK" }),
            "submissions" => Some(Self { protocol: "submission", port, greeting: "220" }),
            _ => None,
        });
        known.collect()
    }
}

/// Verifies the certificates of the installation's ports.
pub(super) struct TlsClient {
    sender: StrictSender,
    connector: TlsConnector,
    /// Whether the configuration has no certificate, so that an untrusted, self-signed certificate is
    /// expected.
    is_self_signed: bool,
    has_acme: bool,
}

impl TlsClient {
    /// Creates the client. `authority` is a PEM file with CA certificates that are trusted in addition to the
    /// system's CAs.
    pub(super) fn new(
        helo_name: &str,
        authority: Option<&Path>,
        is_self_signed: bool,
        has_acme: bool,
    ) -> Result<Self, TlsError> {
        let sender = StrictSender::new(helo_name.to_owned(), authority.map(Path::to_owned))?;
        Ok(Self { sender, connector: verified_tls(authority)?.into(), is_self_signed, has_acme })
    }

    /// Checks STARTTLS and the certificate of a mail host.
    pub(super) async fn check_starttls(&self, host: &str, at: SocketAddr) -> Finding {
        let outcome = timeout(GREETING_TIMEOUT, Box::pin(self.sender.connect(host, at))).await.ok();
        let check = text!("{protocol} at {at}", protocol = "STARTTLS", at);
        self.judge(host, &check, outcome, text!("senders that require TLS cannot deliver"))
    }

    /// Checks each port at each address of `host`, which is the host that mail programs connect to.
    pub(super) async fn check_ports(
        &self,
        resolver: &Resolver,
        host: &str,
        ports: &[ClientPort],
    ) -> Vec<Finding> {
        let found = match addresses(resolver, host).await {
            Ok(found) => found,
            Err(error) => return vec![unknown(host, &text!("address"), &error)],
        };
        if found.is_empty() {
            let text = text!("the name has no address: mail programs cannot connect");
            let finding = Finding::new(host, &text!("address"), State::Problem, text);
            return vec![finding.with_cure(text!("publish an A record for {host}", host))];
        }
        let mut checks = Vec::new();
        for address in found {
            checks.extend(ports.iter().map(|port| self.check_port(host, (address, port.port).into(), *port)));
        }
        join_all(checks).await
    }

    async fn check_port(&self, host: &str, at: SocketAddr, port: ClientPort) -> Finding {
        let greeting = async {
            let name = ServerName::try_from(host.to_owned())?;
            let socket = TcpStream::connect(at).await?;
            let line = read_greeting(self.connector.connect(name, socket).await?).await?;
            ensure!(line.starts_with(port.greeting), "the greeting is {line:?}");
            anyhow::Ok(())
        };
        let outcome = timeout(GREETING_TIMEOUT, Box::pin(greeting)).await.ok();
        let outcome = outcome.map(|result| result.map_err(|error| error.to_string()));
        self.judge(
            host,
            &text!("{protocol} at {at}", protocol = port.protocol, at),
            outcome,
            text!("mail programs warn or cannot connect"),
        )
    }

    /// Checks the certificate of `public.calendar_host` at each of its addresses.
    pub(super) async fn check_calendar_host(&self, resolver: &Resolver, host: &str) -> Vec<Finding> {
        let found = match addresses(resolver, host).await {
            Ok(found) => found,
            Err(error) => return vec![unknown(host, &text!("address"), &error)],
        };
        if found.is_empty() {
            let text = text!("the name has no address: calendar programs cannot connect");
            let finding = Finding::new(host, &text!("address"), State::Problem, text);
            return vec![finding.with_cure(text!("publish an A record for {host}", host))];
        }
        let mut checks = Vec::new();
        for address in found {
            checks.push(self.check_calendars(host, (address, HTTPS_PORT).into()));
        }
        join_all(checks).await
    }

    async fn check_calendars(&self, host: &str, at: SocketAddr) -> Finding {
        let check = text!("{protocol} at {at}", protocol = "HTTPS", at);
        let finding = |state, text: Text| Finding::new(host, &check, state, text);
        let handshake = async {
            let name = ServerName::try_from(host.to_owned())?;
            self.connector.connect(name, TcpStream::connect(at).await?).await?;
            anyhow::Ok(())
        };
        let reason = match timeout(GREETING_TIMEOUT, Box::pin(handshake)).await {
            Ok(Ok(())) => return finding(State::Ok, text!("answers, with a valid certificate")),
            Ok(Err(error)) => error.to_string(),
            Err(_) => return finding(State::Unknown, text!("timed out from this machine")),
        };
        finding(State::Problem, Text::verbatim(&reason).then(text!("calendar programs warn or cannot connect")))
            .with_error(&reason)
            .with_cure(text!(
                "lead public.calendar_host to the calendar server's proxy, with a certificate for that name: see docs/reference/rare-administration.md#other-webmails"
            ))
    }

    /// Converts the outcome of a TLS connection into a finding. `outcome` is `None` after a timeout.
    fn judge(
        &self,
        host: &str,
        check: &Text,
        outcome: Option<Result<(), String>>,
        consequence: Text,
    ) -> Finding {
        let finding = |state, text: Text| Finding::new(host, check, state, text);
        let reason = match outcome {
            Some(Ok(())) => return finding(State::Ok, text!("answers, with a valid certificate")),
            // The check of the server's certificates reports this once for all ports.
            Some(Err(reason)) if self.is_self_signed && reason.contains("UnknownIssuer") => {
                return finding(State::Ok, text!("answers with TLS"));
            }
            Some(Err(reason)) => reason,
            // Many routers do not let a machine reach its own public address.
            None => return finding(State::Unknown, text!("timed out from this machine")),
        };
        let (state, cure) = match (reason.contains("invalid peer certificate"), self.is_self_signed) {
            (true, true) => {
                (State::Optional, text!("replace the self-signed certificate: set [acme] or [tls]"))
            }
            (true, false) if self.has_acme && reason.contains("UnknownIssuer") => (
                State::Problem,
                text!(
                    "see the server's finding about the certificate order; without one, doctor.authority adds a CA"
                ),
            ),
            (true, false) => (
                State::Problem,
                text!(
                    "use a valid certificate for this name, by acme.names or [tls]; doctor.authority adds a CA"
                ),
            ),
            (false, _) => {
                (State::Problem, text!("check the firewall, and which program or proxy uses this port"))
            }
        };
        finding(state, Text::verbatim(&reason).then(consequence)).with_error(&reason).with_cure(cure)
    }
}

#[cfg(test)]
mod tests {
    use sterna_gateway_net::ServerTls;
    use tokio::net::TcpListener;
    use tokio_rustls::TlsAcceptor;

    use super::*;

    #[tokio::test]
    async fn calendar_host_needs_certificate_for_its_name() {
        let made = rcgen::generate_simple_self_signed(["mail.a.example".to_owned()]).expect("a certificate");
        let chain = made.cert.pem();
        let key = made.signing_key.serialize_pem();
        let authority = tempfile::NamedTempFile::new().expect("a file");
        std::fs::write(authority.path(), &chain).expect("written");
        let tls = ServerTls::from_pem(chain.as_bytes(), key.as_bytes()).expect("valid");
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let at = listener.local_addr().expect("bound");
        tokio::spawn(async move {
            while let Ok((socket, _)) = listener.accept().await {
                // The client ends the handshake if the name is wrong.
                let _ = TlsAcceptor::from(tls.current_config()).accept(socket).await;
            }
        });
        let client = TlsClient::new("mail.a.example", Some(authority.path()), true, false).expect("valid");
        let good = client.check_calendars("mail.a.example", at).await;
        let bad = client.check_calendars("calendar.a.example", at).await;
        assert_eq!((good.state, bad.state), (State::Ok, State::Problem), "{good:?} {bad:?}");
        assert!(bad.text.contains("certificate") && bad.cure.contains("calendar_host"), "{bad:?}");
    }
}
