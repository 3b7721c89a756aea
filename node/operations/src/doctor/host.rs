//! Checks a mail host from the point of view of other mail servers: its addresses, their PTR records, and its
//! SMTP port. Also tries to reach a mail host of another domain.

use std::net::{IpAddr, SocketAddr};

use sterna_gateway_net::dns::Resolver;
use sterna_node_api::finding::{Finding, SERVER, State};
use sterna_node_api::{Text, text};
use sterna_storage_types::DomainName;
use tokio::net::TcpStream;

use super::lookup::{GREETING_TIMEOUT, addresses, mail_host_addresses, read_greeting, unknown};
use super::tls_ports::TlsClient;

/// Maximum number of another domain's mail hosts that are tried.
const OUTBOUND_HOSTS: usize = 2;

/// Checks a mail host. `port` is 25, except in tests.
pub(super) async fn check_host(
    resolver: &Resolver,
    host: &str,
    port: u16,
    tls: Option<&TlsClient>,
) -> Vec<Finding> {
    let found = match mail_host_addresses(resolver, host).await {
        Ok(found) => found,
        Err(finding) => return vec![finding],
    };
    let mut findings = Vec::new();
    for address in found {
        let (name, greeting) =
            tokio::join!(check_name(resolver, host, address), check_greeting(host, (address, port).into()));
        // If no mail server sends a greeting, the TLS check is skipped, because it would only repeat that
        // problem.
        let tls = tls.filter(|_| greeting.state != State::Problem);
        findings.extend([name, greeting]);
        if let Some(tls) = tls {
            findings.push(tls.check_starttls(host, (address, port).into()).await);
        }
    }
    findings
}

/// Checks that the address has a PTR record that resolves back to the address. Large receivers refuse mail
/// from addresses without such a record.
async fn check_name(resolver: &Resolver, host: &str, address: IpAddr) -> Finding {
    let check = text!("name of {address}", address);
    let cure = text!("ask the provider of the address to set its reverse name (PTR) to {host}", host);
    let names = match resolver.host_names(address).await {
        Ok(names) => names,
        Err(error) => return unknown(host, &check, &error),
    };
    let problem = |text: Text| Finding::new(host, &check, State::Problem, text).with_cure(cure.clone());
    let Some(first) = names.iter().min() else {
        return problem(text!("the address has no name: large receivers refuse your mail"));
    };
    for name in &names {
        match addresses(resolver, name).await {
            Ok(found) if found.contains(&address) => {
                return Finding::new(host, &check, State::Ok, Text::verbatim(name));
            }
            Ok(_) => {}
            Err(error) => return unknown(host, &check, &error),
        }
    }
    problem(text!("its name {first} does not lead back to it: large receivers refuse your mail", first))
}

/// Checks that this machine can connect to a mail host of another domain. Many hosting providers block
/// outgoing connections to port 25.
pub(super) async fn check_outbound(resolver: &Resolver, domain: Option<&DomainName>, port: u16) -> Finding {
    let finding = |state, text: Text| Finding::new(SERVER, &text!("outgoing mail"), state, text);
    let Some(domain) = domain else {
        return finding(State::Optional, text!("not checked")).with_cure(text!("set doctor.outbound_domain"));
    };
    let mut reasons = Vec::new();
    for host in resolver.mx_hosts(domain.as_str()).await.unwrap_or_default().into_iter().take(OUTBOUND_HOSTS)
    {
        let found = addresses(resolver, &host).await.unwrap_or_default();
        let Some(address) = found.into_iter().find(|address| resolver.is_usable(*address)) else { continue };
        match check_greeting(&host, (address, port).into()).await {
            Finding { state: State::Ok, .. } => {
                return finding(State::Ok, text!("{host} answers at port {port}", host, port));
            }
            failure => reasons.push(failure),
        }
    }
    match reasons.pop() {
        Some(failure) => {
            let state = failure.state;
            let cause = Text::verbatim(&failure.subject).then(failure.into_text());
            finding(state, cause.then(text!("mail stays in the queue")))
                .with_values([domain.as_str()])
                .with_cure(text!("ask the provider to open port {port}, or use a relay host", port))
        }
        None => finding(State::Unknown, text!("no mail host of {domain} was found", domain)),
    }
}

pub(super) async fn check_greeting(host: &str, at: SocketAddr) -> Finding {
    let check = text!("port {port} of {address}", port = at.port(), address = at.ip());
    let greeting = async { read_greeting(TcpStream::connect(at).await?).await };
    match tokio::time::timeout(GREETING_TIMEOUT, greeting).await {
        Ok(Ok(line)) if line.starts_with("220") => {
            Finding::new(host, &check, State::Ok, Text::verbatim(line))
        }
        Ok(Ok(line)) => {
            let text = text!("no mail server greets there: {line}", line = format!("{line:?}"));
            Finding::new(host, &check, State::Problem, text)
                .with_cure(text!("check which program uses the port"))
        }
        Ok(Err(error)) => Finding::new(host, &check, State::Problem, text!("no connection: {error}", error))
            .with_cure(text!("open the port in the firewall, and check smtp.mx in the configuration")),
        // Many routers do not let a machine reach its own public address.
        Err(_) => Finding::new(host, &check, State::Unknown, text!("timed out from this machine"))
            .with_cure(text!("try it from another network: a firewall may be blocking all mail")),
    }
}
