//! Builds the HTTP services: the public pages, and the admin API with the console and JMAP.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use sterna_gateway_net::{Connection, Drain, Eviction, TlsMode};
use sterna_node_admin::http::{ApiState, EarlyApi, RegionState};
use sterna_node_admin::{http, list_pages};
use sterna_node_api::token_tls;
use sterna_node_cluster::mail_hosts::MailHostSource;
use sterna_node_config::Config;
use sterna_node_operations::tls_policy::PolicySource;
use sterna_node_operations::{acme, client_setup, hsts, tls_policy};

use crate::api_state::admin_token;
use crate::client_admission::ClientAdmission;
use crate::context::{NodeContext, SessionResources};
use crate::listeners::{BoundListener, ListenerOptions, Ports};

/// Maximum lifetime of a connection to the public HTTP ports, unless the client logs in.
///
/// Past the limit: a connection without a login is closed, also during a reply.
const PUBLIC_CONNECTION_TIMEOUT: Duration = Duration::from_secs(120);

/// Maximum connections to the admin API.
///
/// Past the limit: `503`.
const ADMIN_CONNECTIONS: usize = 256;

/// Maximum connections to the admin API from one source. The limit prevents a faulty program from using up
/// the connections that administrators and health checks need.
///
/// Past the limit: the source's oldest connection without the admin token or a login is closed, or its oldest
/// event stream of the webmail; if it has neither: `503`.
const ADMIN_CONNECTIONS_PER_SOURCE: usize = 128;

const BUSY_HTTP: &[u8] =
    b"HTTP/1.1 503 Service Unavailable\r\nContent-Length: 0\r\nConnection: close\r\n\r\n";

pub(super) fn bind_public(
    config: &Config,
    context: &NodeContext,
    state: &Arc<ApiState>,
    ports: &mut Ports,
) -> anyhow::Result<()> {
    let public = &config.public;
    let tls = TlsMode::ImplicitTls(context.tls.for_protocols(&["http/1.1"]));
    let mut plain_routes = client_setup::redirect_to_https(state.public.client_setup.servers.clone());
    if config.acme.enabled {
        plain_routes = plain_routes.merge(acme::routes(context.stores.certificates.clone()));
    }
    let hosts = MailHostSource { public_names: config.public_names(), cluster: context.cluster.clone() };
    let policies = PolicySource { directory: context.stores.directory.clone(), hosts };
    let mut secure_routes = client_setup::router(state.public.client_setup.clone())
        .merge(tls_policy::routes(policies))
        .merge(http::password_routes(state))
        .merge(list_pages::routes(context.stores.directory.clone()));
    if public.console {
        secure_routes = secure_routes.merge(http::public_routes(state));
    } else if public.jmap {
        secure_routes = secure_routes.merge(http::jmap_routes(state));
    }
    if public.serves_webmail() {
        secure_routes = secure_routes.merge(http::webmail_routes(state, public.serves_jmap()));
    }
    if public.serves_dav() {
        secure_routes = secure_routes.merge(http::dav_routes(state));
    }
    if public.console || config.scim.public {
        secure_routes = secure_routes.merge(http::scim_routes(state));
    }
    for (name, addresses, mode, routes) in [
        ("https", &public.https, tls, hsts::add_to(secure_routes, config, context.tls.clone())),
        ("public http", &public.http, TlsMode::Plain, plain_routes),
    ] {
        let options = ListenerOptions {
            name,
            mode,
            connections: context
                .config
                .map(|config| (config.public.connections(), config.public.connections_per_source())),
            for_users: true,
            busy: BUSY_HTTP,
        };
        let serve = http::serve_routes(routes, context.drain.clone());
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
        ports.add(addresses, options, handler)?;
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

/// Binds the port of the admin API, which at first serves only the routes that manage regions.
pub(crate) fn bind_early_api(
    config: &Config,
    sessions: &SessionResources,
    clients: &Arc<ClientAdmission>,
    region: RegionState,
) -> anyhow::Result<(Vec<BoundListener>, EarlyApi)> {
    let SessionResources { readiness, drain, .. } = sessions.clone();
    let mut ports = Ports::new(sessions, clients);
    let api = EarlyApi::new(region, admin_token(config)?, readiness);
    bind_admin_ports(config, &mut ports, api.handler(drain))?;
    Ok((ports.into_bound(), api))
}

pub(super) fn bind_admin(
    config: &Config,
    state: Arc<ApiState>,
    early: Option<EarlyApi>,
    drain: &Drain,
    ports: &mut Ports,
) -> anyhow::Result<()> {
    for address in config.http.listen.iter().filter(|address| !address.ip().is_loopback()) {
        // Remedy: set `http.listen` to loopback, or use a reverse proxy with TLS.
        tracing::warn!(%address, "admin API is reachable from other machines without TLS: use loopback or a reverse proxy with TLS");
    }
    if let Some(early) = early {
        early.complete(state);
        return Ok(());
    }
    bind_admin_ports(config, ports, http::handler(state, drain.clone()))
}

fn bind_admin_ports(
    config: &Config,
    ports: &mut Ports,
    handler: impl Fn(Connection) -> BoxFuture<'static, ()> + Clone + Send + Sync + 'static,
) -> anyhow::Result<()> {
    if !config.http.tls_listen.is_empty() {
        let mode = TlsMode::ImplicitTls(token_tls::server(&admin_token(config)?)?);
        let options = ListenerOptions { name: "admin https", mode, ..admin_options() };
        ports.add(&config.http.tls_listen, options, handler.clone())?;
    }
    ports.add(&config.http.listen, admin_options(), handler)
}

/// Returns the options of the admin API's listener.
pub(crate) fn admin_options() -> ListenerOptions {
    ListenerOptions {
        name: "http",
        mode: TlsMode::Plain,
        connections: (ADMIN_CONNECTIONS, ADMIN_CONNECTIONS_PER_SOURCE).into(),
        for_users: false,
        busy: BUSY_HTTP,
    }
}
