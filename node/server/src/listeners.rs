//! Binds all configured ports and passes connections to the protocols.

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use futures::future::BoxFuture;
use sterna_gateway_checks::Judge;
use sterna_gateway_checks::filters::learning::Teacher;
use sterna_gateway_checks::filters::milter::Milters;
use sterna_gateway_delivery::backup_mx::BackupMx;
use sterna_gateway_delivery::dkim;
use sterna_gateway_delivery::inbound::mx::{self, Mx};
use sterna_gateway_delivery::inbound::outgoing_filter::OutgoingFilter;
use sterna_gateway_delivery::inbound::recipients::RecipientResolver;
use sterna_gateway_delivery::inbound::submission::{self, Submission};
use sterna_gateway_net::budget::{Budget, Metered};
use sterna_gateway_net::dns::{DnsConfig, Resolver};
use sterna_gateway_net::{Connection, ConnectionLimits, Drain, Eviction, Listener, TlsMode};
use sterna_gateway_smtp::FailedHandshakes;
use sterna_gateway_smtp::driver::ServerContext;
use sterna_gateway_smtp::session::{self, COMMAND_TIMEOUT, Role};
use sterna_node_admin::http::{self, ApiState, EarlyApi, RegionState};
use sterna_node_admin::tls_policy::{self, PolicySource};
use sterna_node_admin::{acme, client_setup, list_pages};
use sterna_node_cluster::mail_hosts::MailHostSource;
use sterna_node_config::{Config, ManageSieveSection};
use sterna_node_imap::session::recent::RecentMarks;
use sterna_node_imap::{self as imap, ImapConfig, ImapContext};
use sterna_node_jmap::JmapContext;
use sterna_node_managesieve::{self as managesieve, ManageSieveContext};
use sterna_node_pop3 as pop3;
use sterna_node_pop3::lock::MaildropLocks;
use sterna_storage_stores::directory::Directory;
use tokio::sync::watch;

use super::api_state::{admin_token, api_state, spawn_doctor};
use super::client_admission::ClientAdmission;
use super::closable_port;
use super::context::{NodeContext, SessionResources};

/// Maximum lifetime of a connection to the public HTTP ports, unless the client logs in.
const PUBLIC_CONNECTION_TIMEOUT: Duration = Duration::from_secs(120);
/// Maximum connections to the admin API.
pub(super) const ADMIN_CONNECTIONS: usize = 256;
/// Maximum connections to the admin API from one source. The limit prevents a faulty program from using up
/// the connections that administrators and health checks need.
pub(super) const ADMIN_CONNECTIONS_PER_SOURCE: usize = 128;

/// Protocol names for SMTP in TLS handshakes (ALPN). No ALPN name is registered for SMTP, so these are the
/// two that Exim uses.
const SMTP_PROTOCOLS: &[&str] = &["smtp", "esmtp"];

const BUSY_SMTP: &[u8] = b"421 4.3.2 Too many connections, try again later\r\n";
const BUSY_IMAP: &[u8] = b"* BYE [UNAVAILABLE] Too many connections, try again later\r\n";
const BUSY_MANAGESIEVE: &[u8] = b"BYE (TRYLATER) \"Too many connections, try again later\"\r\n";
const BUSY_POP3: &[u8] = b"-ERR [SYS/TEMP] Too many connections, try again later\r\n";
pub(super) const BUSY_HTTP: &[u8] =
    b"HTTP/1.1 503 Service Unavailable\r\nContent-Length: 0\r\nConnection: close\r\n\r\n";

/// The services that a node in a backup region starts before it opens its stores.
pub(super) struct OpenedEarly {
    /// Serves port 25.
    pub(super) mx: BackupMx,
    /// Serves the port of the admin API, if that port is open.
    pub(super) api: Option<EarlyApi>,
}

/// A bound port that is not served yet.
pub(crate) struct BoundListener {
    name: &'static str,
    address: SocketAddr,
    connections: ConnectionLimits,
    serve: BoxFuture<'static, ()>,
}

impl BoundListener {
    /// Returns the listener's role and its open connections.
    pub(super) fn connections(&self) -> (&'static str, ConnectionLimits) {
        (self.name, self.connections.clone())
    }
}

/// Binds all ports that are not open yet, without serving them. Fails if any of these ports cannot be bound.
pub(super) fn bind(
    config: &Config,
    runtime: &NodeContext,
    clients: &Arc<ClientAdmission>,
    early: Option<OpenedEarly>,
) -> anyhow::Result<Vec<BoundListener>> {
    let mut ports = Ports::new(&runtime.sessions(), clients);
    let submission = bind_smtp(config, runtime, early.is_none(), &mut ports)?;
    bind_pop3(config, runtime, &mut ports)?;
    let imap = bind_imap(config, runtime, &mut ports)?;
    bind_managesieve(config, runtime, &mut ports)?;
    let (backup, early_api) = early.map_or((None, None), |early| (Some(early.mx), early.api));
    let sending = (config.host_name().to_string(), config.smtp.recipients);
    let origins = config.http.upload_origins.clone();
    let jmap = Arc::new(JmapContext::new(imap, submission, sending, runtime.push.clone(), origins));
    let admin = api_state(config, runtime, (backup, jmap))?;
    spawn_doctor(config, runtime, &admin);
    bind_public(config, runtime, &admin, &mut ports)?;
    bind_admin(config, admin, early_api, &mut ports)?;
    Ok(ports.bound)
}

/// Binds only port 25.
pub(super) fn bind_mx(
    config: &Config,
    sessions: &SessionResources,
    clients: &Arc<ClientAdmission>,
    inbound: Arc<Mx>,
) -> anyhow::Result<Vec<BoundListener>> {
    let mut ports = Ports::new(sessions, clients);
    add_mx(config, sessions, inbound, &mut ports)?;
    Ok(ports.bound)
}

/// Binds the port of the admin API, which at first serves only the routes that manage regions.
pub(super) fn bind_early_api(
    config: &Config,
    sessions: &SessionResources,
    clients: &Arc<ClientAdmission>,
    region: RegionState,
) -> anyhow::Result<(Vec<BoundListener>, EarlyApi)> {
    let SessionResources { health, drain, .. } = sessions.clone();
    let mut ports = Ports::new(sessions, clients);
    let api = EarlyApi::new(region, admin_token(config)?, health);
    ports.add(&config.http.listen, admin_options(), api.handler(drain))?;
    Ok((ports.bound, api))
}

/// Starts to serve the bound ports.
pub(crate) fn serve(ports: Vec<BoundListener>, drain: &Drain) {
    for port in ports {
        tracing::info!(role = port.name, address = %port.address, "listening");
        drain.spawn(port.serve);
    }
}

struct Ports {
    budget: Budget,
    drain: Drain,
    clients: Arc<ClientAdmission>,
    bound: Vec<BoundListener>,
}

/// Options of a listener.
pub(super) struct ListenerOptions {
    pub(super) name: &'static str,
    pub(super) mode: TlsMode,
    /// Maximum connections: in total, and from one source.
    pub(super) permits: (usize, usize),
    /// Whether the listener serves mail clients or mail servers, which may connect through load balancers.
    /// False for the admin API and the monitoring port.
    pub(super) for_users: bool,
    pub(super) busy: &'static [u8],
}

/// Returns a handler whose work is charged to its client, and to the account once the client has logged in.
fn metered<H, F>(budget: Budget, handler: H) -> impl Fn(Connection) -> Metered<F> + Clone
where
    H: Fn(Connection) -> F + Clone,
    F: Future<Output = ()>,
{
    move |connection| budget.metered(budget.client(connection.peer.ip()), handler(connection))
}

impl Ports {
    fn new(sessions: &SessionResources, clients: &Arc<ClientAdmission>) -> Self {
        let SessionResources { budget, drain, .. } = sessions.clone();
        Self { budget, drain, clients: Arc::clone(clients), bound: Vec::new() }
    }

    fn add<H, F>(
        &mut self,
        addresses: &[SocketAddr],
        entrance: ListenerOptions,
        handler: H,
    ) -> anyhow::Result<()>
    where
        H: Fn(Connection) -> F + Clone + Send + Sync + 'static,
        F: Future<Output = ()> + Send + 'static,
    {
        let handler = metered(self.budget.clone(), handler);
        for address in addresses {
            let (listener, address, connections) = self.open(*address, &entrance)?;
            let serve = Box::pin(listener.serve(self.drain.clone(), handler.clone()));
            self.bound.push(BoundListener { name: entrance.name, address, connections, serve });
        }
        Ok(())
    }

    /// Like [`Self::add`], for ports that are closed while `is_open` is false.
    fn add_closable<H, F>(
        &mut self,
        addresses: &[SocketAddr],
        entrance: &ListenerOptions,
        is_open: &watch::Receiver<bool>,
        handler: H,
    ) -> anyhow::Result<()>
    where
        H: Fn(Connection) -> F + Clone + Send + Sync + 'static,
        F: Future<Output = ()> + Send + 'static,
    {
        let handler = metered(self.budget.clone(), handler);
        for address in addresses {
            let (listener, address, connections) = self.open(*address, entrance)?;
            let (clients, mode) = (Arc::clone(&self.clients), entrance.mode.clone());
            let (permits, busy) = (connections.clone(), entrance.busy);
            let bind = move || {
                let listener = Listener::bind(address, mode.clone(), permits.clone(), busy)?;
                Ok(clients.apply(listener, address.port()))
            };
            let (is_open, drain, handler) = (is_open.clone(), self.drain.clone(), handler.clone());
            let serve = Box::pin(closable_port::serve(listener, bind, is_open, drain, handler));
            self.bound.push(BoundListener { name: entrance.name, address, connections, serve });
        }
        Ok(())
    }

    /// Binds a port. Returns the listener, its actual address and its connection limits.
    fn open(
        &self,
        address: SocketAddr,
        entrance: &ListenerOptions,
    ) -> anyhow::Result<(Listener, SocketAddr, ConnectionLimits)> {
        let (total, per_source) = entrance.permits;
        let mut connections = ConnectionLimits::new(total, per_source);
        connections = match entrance.for_users {
            true => self.clients.limits(&connections),
            // Any program on this machine can connect to this port. Such a program must not be able to lock
            // administrators out by using up all connections.
            false => connections.replacing_in_source(),
        };
        let (mut listener, address) = listen(address, entrance, &connections)?;
        if entrance.for_users {
            listener = self.clients.apply(listener, address.port());
        }
        Ok((listener, address, connections))
    }
}

/// Binds a port. Returns the listener and its actual address.
pub(super) fn listen(
    address: SocketAddr,
    entrance: &ListenerOptions,
    permits: &ConnectionLimits,
) -> anyhow::Result<(Listener, SocketAddr)> {
    let bind = |address| Listener::bind(address, entrance.mode.clone(), permits.clone(), entrance.busy);
    let bound = match bind(address) {
        // On a machine without IPv6, `[::]` falls back to `0.0.0.0`.
        Err(error) if address.ip().is_unspecified() && is_unsupported(&error) => {
            bind(SocketAddr::new(IpAddr::V4(Ipv4Addr::UNSPECIFIED), address.port()))
        }
        bound => bound,
    };
    let listener = bound.with_context(|| format!("listening at {address} for {}", entrance.name))?;
    let address = listener.local_address()?;
    Ok((listener, address))
}

fn is_unsupported(error: &io::Error) -> bool {
    let unsupported = [rustix::io::Errno::AFNOSUPPORT, rustix::io::Errno::ADDRNOTAVAIL];
    error.raw_os_error().is_some_and(|code| unsupported.iter().any(|errno| errno.raw_os_error() == code))
}

fn bind_smtp(
    config: &Config,
    runtime: &NodeContext,
    has_mx: bool,
    ports: &mut Ports,
) -> anyhow::Result<Arc<Submission>> {
    let (smtp, stores, sessions) = (&config.smtp, &runtime.stores, runtime.sessions());
    let recipients =
        RecipientResolver::new(stores.directory.clone(), stores.mail.clone(), config.host_name());
    let milters = Milters::new(&config.filters.milter);
    let inbound = Arc::new(Mx {
        recipients: recipients.clone(),
        acceptor: runtime.deliverer.clone().into(),
        judge: judge(config, stores.directory.clone())?,
        probing: runtime.probing.clone(),
        rates: runtime.rates.clone(),
        observer: runtime.observer.clone(),
        milters: milters.clone(),
    });
    let users = Arc::new(Submission {
        authenticator: runtime.authenticator.clone(),
        recipients,
        acceptor: runtime.deliverer.clone().into(),
        signers: Arc::new(dkim::SignerCache::default()),
        milters: if config.filters.outgoing { milters } else { Milters::default() },
        outgoing_filter: OutgoingFilter::new(&config.filters, &config.host_name()),
        recipients_per_day: smtp.recipients_per_day,
        policy: config.policy.clone(),
    });
    if has_mx {
        add_mx(config, &sessions, inbound.clone(), ports)?;
    }
    let lmtp = serve_inbound(config, &sessions, inbound, Role::Lmtp);
    ports.add(&smtp.lmtp, smtp_options(config, "lmtp", TlsMode::Plain), lmtp)?;
    let tls = TlsMode::ImplicitTls(runtime.tls.for_protocols(SMTP_PROTOCOLS));
    let of_users =
        [("submission", &smtp.submission, TlsMode::Plain), ("submissions", &smtp.submissions, tls)];
    for (name, addresses, mode) in of_users {
        let (service, users) = (smtp_service(config, &sessions, Role::Submission), users.clone());
        let handler = move |connection| submission::serve(service.clone(), users.clone(), connection);
        ports.add(addresses, smtp_options(config, name, mode), handler)?;
    }
    Ok(users)
}

/// Creates the `Judge`, which checks mail from other servers.
pub(super) fn judge(config: &Config, directory: Directory) -> anyhow::Result<Judge> {
    let dns = DnsConfig { retries: 1, ..config.dns.dns_config(&config.outbound) };
    let mut names = config.public_names();
    names.push(config.host_name());
    Ok(Judge::new(Resolver::new(&dns)?, directory, config.policy.clone(), &config.filters, names))
}

fn smtp_options(config: &Config, name: &'static str, mode: TlsMode) -> ListenerOptions {
    let permits = (config.smtp.connections, config.smtp.connections_per_source);
    ListenerOptions { name, mode, permits, for_users: true, busy: BUSY_SMTP }
}

/// Adds port 25, which is closed while mail cannot be stored.
fn add_mx(
    config: &Config,
    sessions: &SessionResources,
    inbound: Arc<Mx>,
    ports: &mut Ports,
) -> anyhow::Result<()> {
    let (options, is_open) = (smtp_options(config, "mx", TlsMode::Plain), sessions.health.is_mx_open());
    sessions.drain.spawn(inbound.judge.clone().watch_lists(sessions.drain.clone()));
    let handler = serve_inbound(config, sessions, inbound, Role::Mx);
    ports.add_closable(&config.smtp.mx, &options, &is_open, handler)
}

/// Returns the handler of connections from other mail servers.
fn serve_inbound(
    config: &Config,
    sessions: &SessionResources,
    inbound: Arc<Mx>,
    role: Role,
) -> impl Fn(Connection) -> BoxFuture<'static, ()> + Clone + Send + Sync + 'static {
    let service = smtp_service(config, sessions, role);
    move |connection| Box::pin(mx::serve(service.clone(), inbound.clone(), connection))
}

fn smtp_service(config: &Config, sessions: &SessionResources, role: Role) -> ServerContext {
    let session = session::Config {
        role,
        host_name: config.host_name().to_string(),
        message_octets: usize::try_from(config.smtp.message_octets).unwrap_or(usize::MAX),
        recipients: config.smtp.recipients,
        starttls: true,
        mechanisms: config.login.login_config().mechanisms(),
        trusted_networks: config.login.trusted_networks.clone(),
        command_timeout: Duration::from_secs(config.limits.command_timeout_seconds).min(COMMAND_TIMEOUT),
        reply_timeout: Duration::from_secs(config.limits.write_timeout_seconds),
    };
    ServerContext {
        config: Arc::new(session),
        tls: Some(sessions.tls.for_protocols(SMTP_PROTOCOLS)),
        failed_handshakes: FailedHandshakes::new(config.login.shared_sources.as_slice().into()),
        budget: sessions.budget.clone(),
        drain: sessions.drain.clone(),
    }
}

fn bind_imap(config: &Config, runtime: &NodeContext, ports: &mut Ports) -> anyhow::Result<Arc<ImapContext>> {
    let settings = ImapConfig {
        trusted_networks: config.login.trusted_networks.clone(),
        append_limit_octets: config.smtp.message_octets,
        login_timeout_s: config.limits.login_timeout_seconds,
        // The configured timeout is 30 minutes by default. One minute is added, so that a client that sends a
        // command exactly every 30 minutes stays connected.
        idle_timeout_s: config.limits.command_timeout_seconds + 60,
        write_timeout_s: config.limits.write_timeout_seconds,
        search_index: config.search.index,
        ..ImapConfig::default()
    };
    let (stores, tls) = (&runtime.stores, runtime.tls.for_protocols(&["imap"]));
    let teacher = Teacher::new(&config.filters.learning, stores.mail.clone()).map(|(teacher, lessons)| {
        let drain = runtime.drain.clone();
        runtime.drain.spawn(async move {
            tokio::select! {
                () = drain.started() => {}
                () = lessons.run() => {}
            }
        });
        teacher
    });
    let context = Arc::new(ImapContext {
        store: stores.mail.clone(),
        bodies: stores.bodies.clone(),
        directory: stores.directory.clone(),
        authenticator: runtime.authenticator.clone(),
        tls: Some(tls.clone()),
        budget: runtime.budget.clone(),
        drain: runtime.drain.clone(),
        config: settings,
        teacher,
        recent: RecentMarks::default(),
        columns: imap::ColumnCache::default(),
    });
    let (drain, cold) = (runtime.drain.clone(), context.clone());
    runtime.drain.spawn(async move {
        tokio::select! {
            () = drain.started() => {}
            _ = imap::warm_up(&cold) => {}
        }
    });
    let tls = TlsMode::ImplicitTls(tls);
    for (name, addresses, mode) in
        [("imap", &config.imap.imap, TlsMode::Plain), ("imaps", &config.imap.imaps, tls)]
    {
        let permits = (config.imap.connections, config.imap.connections_per_source);
        let entrance = ListenerOptions { name, mode, permits, for_users: true, busy: BUSY_IMAP };
        let context = context.clone();
        ports.add(addresses, entrance, move |connection| imap::serve(connection, context.clone()))?;
    }
    Ok(context)
}

fn bind_pop3(config: &Config, runtime: &NodeContext, ports: &mut Ports) -> anyhow::Result<()> {
    let tls = runtime.tls.for_protocols(&["pop3"]);
    let shared = Arc::new(pop3::Pop3Context {
        host_name: config.host_name().to_string(),
        login_timeout: Duration::from_secs(config.limits.login_timeout_seconds),
        idle_timeout: Duration::from_secs(config.limits.command_timeout_seconds),
        trusted_networks: config.login.trusted_networks.clone(),
        tls: Some(tls.clone()),
        write_timeout: Duration::from_secs(config.limits.write_timeout_seconds),
        authenticator: runtime.authenticator.clone(),
        directory: runtime.stores.directory.clone(),
        store: runtime.stores.mail.clone(),
        locks: MaildropLocks::new(
            runtime.stores.mail.clone(),
            runtime.stores.queue.incarnation(),
            runtime.drain.clone(),
        ),
        budget: runtime.budget.clone(),
        drain: runtime.drain.clone(),
    });
    let tls = TlsMode::ImplicitTls(tls);
    for (name, addresses, mode) in
        [("pop3", &config.pop3.pop3, TlsMode::Plain), ("pop3s", &config.pop3.pop3s, tls)]
    {
        let permits = (config.pop3.connections, config.pop3.connections_per_source);
        let entrance = ListenerOptions { name, mode, permits, for_users: true, busy: BUSY_POP3 };
        let shared = shared.clone();
        ports.add(addresses, entrance, move |connection| pop3::serve(connection, shared.clone()))?;
    }
    Ok(())
}

fn bind_managesieve(config: &Config, runtime: &NodeContext, ports: &mut Ports) -> anyhow::Result<()> {
    let context = Arc::new(ManageSieveContext {
        login_timeout: Duration::from_secs(config.limits.login_timeout_seconds),
        idle_timeout: Duration::from_secs(config.limits.command_timeout_seconds),
        write_timeout: Duration::from_secs(config.limits.write_timeout_seconds),
        trusted_networks: config.login.trusted_networks.clone(),
        tls: runtime.tls.for_protocols(&["managesieve"]),
        authenticator: runtime.authenticator.clone(),
        directory: runtime.stores.directory.clone(),
        drain: runtime.drain.clone(),
    });
    let section = &config.managesieve;
    let entrance = ListenerOptions {
        name: "managesieve",
        mode: TlsMode::Plain,
        permits: (section.connections, section.connections_per_source),
        for_users: true,
        busy: BUSY_MANAGESIEVE,
    };
    let added = ports
        .add(&section.listen, entrance, move |connection| managesieve::serve(connection, context.clone()));
    match added {
        // Earlier releases did not use this port, so another program may be using it. Configurations from
        // those releases must keep working.
        Err(error) if *section == ManageSieveSection::default() && is_in_use(&error) => {
            tracing::warn!("ManageSieve is off, another program uses its port: set managesieve.listen");
            Ok(())
        }
        added => added,
    }
}

fn is_in_use(error: &anyhow::Error) -> bool {
    let kinds =
        error.chain().filter_map(|cause| cause.downcast_ref::<std::io::Error>()).map(std::io::Error::kind);
    kinds.into_iter().any(|kind| kind == std::io::ErrorKind::AddrInUse)
}

fn bind_public(
    config: &Config,
    runtime: &NodeContext,
    admin: &Arc<ApiState>,
    ports: &mut Ports,
) -> anyhow::Result<()> {
    let public = &config.public;
    let tls = TlsMode::ImplicitTls(runtime.tls.for_protocols(&["http/1.1"]));
    let mut plain_routes = client_setup::redirect_to_https(admin.client_setup.servers.clone());
    if config.acme.enabled {
        plain_routes = plain_routes.merge(acme::routes(runtime.stores.certificates.clone()));
    }
    let hosts = MailHostSource { public_names: config.public_names(), cluster: runtime.cluster.clone() };
    let policies = PolicySource { directory: runtime.stores.directory.clone(), hosts };
    let mut secure_routes = client_setup::router(admin.client_setup.clone())
        .merge(tls_policy::routes(policies))
        .merge(list_pages::routes(runtime.stores.directory.clone()));
    if public.console {
        secure_routes = secure_routes.merge(http::public_routes(admin));
    }
    for (name, addresses, mode, routes) in [
        ("https", &public.https, tls, secure_routes),
        ("public http", &public.http, TlsMode::Plain, plain_routes),
    ] {
        let permits = (public.connections, public.connections_per_source);
        let entrance = ListenerOptions { name, mode, permits, for_users: true, busy: BUSY_HTTP };
        let serve = http::serve_routes(routes, runtime.drain.clone());
        let handler = move |connection: Connection| {
            let client = connection.eviction().cloned().unwrap_or_default();
            let served = serve(connection);
            async move {
                tokio::select! {
                    () = served => {}
                    () = without_login(client) => {}
                }
            }
        };
        ports.add(addresses, entrance, handler)?;
    }
    Ok(())
}

/// Completes when a connection has been open for too long without a login.
async fn without_login(client: Eviction) {
    tokio::time::sleep(PUBLIC_CONNECTION_TIMEOUT).await;
    if client.is_protected() {
        std::future::pending().await
    }
}

fn bind_admin(
    config: &Config,
    admin: Arc<ApiState>,
    early: Option<EarlyApi>,
    ports: &mut Ports,
) -> anyhow::Result<()> {
    for address in config.http.listen.iter().filter(|address| !address.ip().is_loopback()) {
        tracing::warn!(%address, "admin API is reachable from other machines without TLS: use loopback or a reverse proxy with TLS");
    }
    if let Some(early) = early {
        early.complete(admin);
        return Ok(());
    }
    let handler = http::handler(admin, ports.drain.clone());
    ports.add(&config.http.listen, admin_options(), handler)
}

fn admin_options() -> ListenerOptions {
    let permits = (ADMIN_CONNECTIONS, ADMIN_CONNECTIONS_PER_SOURCE);
    ListenerOptions { name: "http", mode: TlsMode::Plain, permits, for_users: false, busy: BUSY_HTTP }
}
