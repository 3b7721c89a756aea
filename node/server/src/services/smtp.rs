//! Builds the services for SMTP: port 25, LMTP and submission.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use sterna_gateway_checks::devices::Devices;
use sterna_gateway_checks::filters::milter::Milters;
use sterna_gateway_checks::spam::Advisor;
use sterna_gateway_delivery::dkim;
use sterna_gateway_delivery::inbound::acceptor::Acceptor;
use sterna_gateway_delivery::inbound::mx::Mx;
use sterna_gateway_delivery::inbound::probing_limit::ProbingLimit;
use sterna_gateway_delivery::inbound::rate_limits::RateLimits;
use sterna_gateway_delivery::inbound::recipients::RecipientResolver;
use sterna_gateway_delivery::inbound::submission::Submission;
use sterna_gateway_delivery::inbound::{mx, submission};
use sterna_gateway_delivery::reports::Observer;
use sterna_gateway_net::{Connection, TlsMode};
use sterna_gateway_smtp::driver::ServerContext;
use sterna_gateway_smtp::session::{COMMAND_TIMEOUT, Role};
use sterna_gateway_smtp::{FailedHandshakes, session};
use sterna_node_config::{Config, LiveConfig};
use sterna_storage_directory::Directory;
use sterna_storage_types::Live;

use crate::client_admission::ClientAdmission;
use crate::context::{NodeContext, SessionResources};
use crate::groupware;
use crate::judge::{judge, judge_settings};
use crate::listeners::{BoundListener, ListenerOptions, Ports};

/// Protocol names for SMTP in TLS handshakes (ALPN). No ALPN name is registered for SMTP, so these are the
/// two that Exim uses.
const SMTP_PROTOCOLS: &[&str] = &["smtp", "esmtp"];

/// Interval at which a node checks whether a switched-off list is due for its next test.
const BLOCKLIST_WATCH_INTERVAL: Duration = Duration::from_secs(60);

const BUSY_SMTP: &[u8] = b"421 4.3.2 Too many connections, try again later\r\n";

/// Binds the ports. Port 25 is left out unless `has_mx` is set.
pub(super) fn bind(
    config: &Config,
    context: &NodeContext,
    has_mx: bool,
    ports: &mut Ports,
) -> anyhow::Result<Live<Submission>> {
    let smtp = &config.smtp;
    let stores = &context.stores;
    let sessions = context.sessions();
    let parts = InboundParts {
        recipients: RecipientResolver::new(stores.directory.clone(), stores.mail.clone(), config.host_name()),
        directory: stores.directory.clone(),
        acceptor: context.deliverer.clone().into(),
        advisor: Advisor::new(stores.spam.clone(), config.policy.learning),
        probing: context.probing.clone(),
        rates: context.rates.clone(),
        observer: context.observer.clone(),
    };
    let users = submission(context, parts.clone())?;
    let inbound = inbound(&context.config, parts)?;
    if has_mx {
        add_mx(config, &sessions, inbound.clone(), Some(users.clone()), ports)?;
    }
    let lmtp = serve_inbound(&sessions, inbound, Role::Lmtp);
    ports.add(&smtp.lmtp, smtp_options(&sessions, "lmtp", TlsMode::Plain), lmtp)?;
    let tls = TlsMode::ImplicitTls(context.tls.for_protocols(SMTP_PROTOCOLS));
    let of_users =
        [("submission", &smtp.submission, TlsMode::Plain), ("submissions", &smtp.submissions, tls)];
    for (name, addresses, mode) in of_users {
        let service = smtp_service(&sessions, Role::Submission);
        let users = users.clone();
        let handler = move |connection| submission::serve(service.clone(), users.clone(), connection);
        ports.add(addresses, smtp_options(&sessions, name, mode), handler)?;
    }
    Ok(users)
}

/// The parts of SMTP's policies that outlast a change of the settings.
#[derive(Clone)]
pub(crate) struct InboundParts {
    pub(crate) recipients: RecipientResolver,
    pub(crate) directory: Directory,
    pub(crate) acceptor: Acceptor,
    pub(crate) advisor: Advisor,
    pub(crate) probing: ProbingLimit,
    pub(crate) rates: RateLimits,
    pub(crate) observer: Observer,
}

/// Returns the policy for mail from other servers.
pub(crate) fn inbound(config: &LiveConfig, parts: InboundParts) -> anyhow::Result<Live<Mx>> {
    config.derive(judge_settings, move |config| {
        let InboundParts { recipients, directory, acceptor, advisor, probing, rates, observer } =
            parts.clone();
        let judge = judge(config, directory, advisor)?;
        let milters = Milters::new(&config.filters.milter);
        Ok(Mx { recipients, acceptor, judge, probing, rates, observer, milters })
    })
}

/// Returns the policy for the mail of users.
fn submission(context: &NodeContext, parts: InboundParts) -> anyhow::Result<Live<Submission>> {
    let NodeContext { authenticator, intake, groupware, .. } = context.clone();
    let signers = Arc::new(dkim::SignerCache::default());
    let may_send_meetings = groupware::may_send_meetings(&groupware);
    let input = |config: &Config| (judge_settings(config), config.smtp.recipients_per_day, devices(config));
    context.config.derive(input, move |config| {
        let filters = &config.filters;
        Ok(Submission {
            authenticator: authenticator.clone(),
            devices: devices(config),
            recipients: parts.recipients.clone(),
            acceptor: parts.acceptor.clone(),
            signers: signers.clone(),
            milters: if filters.outgoing { Milters::new(&filters.milter) } else { Milters::default() },
            judge: judge(config, parts.directory.clone(), parts.advisor.clone())?,
            recipients_per_day: config.smtp.recipients_per_day,
            resent_mail: config.policy.resent_mail,
            intake: intake.clone(),
            may_send_meetings: Some(may_send_meetings.clone()),
        })
    })
}

fn devices(config: &Config) -> Devices {
    let gateways = config.policy.gateway.iter().flat_map(|gateway| &gateway.networks);
    let balancers = config.proxy_protocol.networks.iter().chain(&config.login.shared_sources);
    let intermediaries = gateways.chain(balancers).copied().collect();
    Devices { declared: config.policy.device.clone(), intermediaries }
}

/// Binds only port 25.
pub(crate) fn bind_mx(
    config: &Config,
    sessions: &SessionResources,
    clients: &Arc<ClientAdmission>,
    inbound: Live<Mx>,
) -> anyhow::Result<Vec<BoundListener>> {
    let mut ports = Ports::new(sessions, clients);
    add_mx(config, sessions, inbound, None, &mut ports)?;
    Ok(ports.into_bound())
}

fn smtp_options(sessions: &SessionResources, name: &'static str, mode: TlsMode) -> ListenerOptions {
    ListenerOptions {
        name,
        mode,
        connections: sessions
            .config
            .map(|config| (config.smtp.connections, config.smtp.connections_per_source)),
        for_users: true,
        busy: BUSY_SMTP,
    }
}

/// Adds port 25, which is closed while mail cannot be stored. `users` is the policy for declared devices.
fn add_mx(
    config: &Config,
    sessions: &SessionResources,
    inbound: Live<Mx>,
    users: Option<Live<Submission>>,
    ports: &mut Ports,
) -> anyhow::Result<()> {
    let options = smtp_options(sessions, "mx", TlsMode::Plain);
    let is_open = sessions.readiness.is_mx_open();
    let watched = inbound.clone();
    sessions.drain.spawn_until_shutdown(async move {
        loop {
            tokio::time::sleep(BLOCKLIST_WATCH_INTERVAL).await;
            watched.load().judge.retest_lists().await;
        }
    });
    let of_servers = serve_inbound(sessions, inbound, Role::Mx);
    let service = smtp_service(sessions, Role::Mx);
    let handler = move |connection: Connection| -> BoxFuture<'static, ()> {
        match users.as_ref().filter(|users| users.load().devices.find(connection.peer.ip()).is_some()) {
            Some(users) => submission::serve(service.clone(), users.clone(), connection),
            None => of_servers(connection),
        }
    };
    ports.add_closable(&config.smtp.mx, &options, &is_open, handler)
}

/// Returns the handler of connections from other mail servers.
fn serve_inbound(
    sessions: &SessionResources,
    inbound: Live<Mx>,
    role: Role,
) -> impl Fn(Connection) -> BoxFuture<'static, ()> + Clone + Send + Sync + 'static {
    let service = smtp_service(sessions, role);
    move |connection| Box::pin(mx::serve(service.clone(), inbound.clone(), connection))
}

fn smtp_service(sessions: &SessionResources, role: Role) -> ServerContext {
    let session = sessions.config.map(move |config| session::Config {
        role,
        host_name: config.host_name().to_string(),
        message_octets: usize::try_from(config.smtp.message_octets).unwrap_or(usize::MAX),
        recipients: config.smtp.recipients,
        starttls: true,
        mechanisms: config.login.login_config().mechanisms(),
        trusted_networks: config.login.trusted_networks.clone(),
        command_timeout: Duration::from_secs(config.limits.command_timeout_seconds).min(COMMAND_TIMEOUT),
        reply_timeout: Duration::from_secs(config.limits.write_timeout_seconds),
    });
    ServerContext {
        config: session,
        tls: Some(sessions.tls.for_protocols(SMTP_PROTOCOLS)),
        failed_handshakes: FailedHandshakes::new(
            sessions.config.map(|config| config.login.shared_sources.clone()),
        ),
        budget: sessions.budget.clone(),
        drain: sessions.drain.clone(),
    }
}
