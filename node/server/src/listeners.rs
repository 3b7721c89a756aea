//! Binds ports, and passes their connections to the handlers that `services` builds.

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;

use anyhow::Context;
use futures::future::BoxFuture;
use sterna_gateway_net::budget::{Budget, Metered};
use sterna_gateway_net::{Connection, ConnectionLimits, Drain, Listener, TlsMode};
use sterna_storage_types::Live;
use tokio::sync::watch;

use crate::client_admission::ClientAdmission;
use crate::closable_port;
use crate::context::SessionResources;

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

/// Starts to serve the bound ports.
pub(crate) fn serve(ports: Vec<BoundListener>, drain: &Drain) {
    for port in ports {
        tracing::info!(role = port.name, address = %port.address, "listening");
        drain.spawn(port.serve);
    }
}

/// The ports that a node has bound so far.
pub(super) struct Ports {
    budget: Budget,
    drain: Drain,
    clients: Arc<ClientAdmission>,
    bound: Vec<BoundListener>,
}

/// Options of a listener.
pub(super) struct ListenerOptions {
    pub(super) name: &'static str,
    pub(super) mode: TlsMode,
    /// Maximum connections in total, and from one source.
    pub(super) connections: Live<(usize, usize)>,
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
    pub(super) fn new(sessions: &SessionResources, clients: &Arc<ClientAdmission>) -> Self {
        let SessionResources { budget, drain, .. } = sessions.clone();
        Self { budget, drain, clients: Arc::clone(clients), bound: Vec::new() }
    }

    /// Returns the ports, ready for [`serve`].
    pub(super) fn into_bound(self) -> Vec<BoundListener> {
        self.bound
    }

    /// Binds a port at each address. `handler` serves their connections.
    pub(super) fn add<H, F>(
        &mut self,
        addresses: &[SocketAddr],
        options: ListenerOptions,
        handler: H,
    ) -> anyhow::Result<()>
    where
        H: Fn(Connection) -> F + Clone + Send + Sync + 'static,
        F: Future<Output = ()> + Send + 'static,
    {
        let handler = metered(self.budget.clone(), handler);
        for address in addresses {
            let (listener, address, connections) = self.open(*address, &options)?;
            let serve = Box::pin(listener.serve(self.drain.clone(), handler.clone()));
            self.bound.push(BoundListener { name: options.name, address, connections, serve });
        }
        Ok(())
    }

    /// Like [`Self::add`], for ports that are closed while `is_open` is false.
    pub(super) fn add_closable<H, F>(
        &mut self,
        addresses: &[SocketAddr],
        options: &ListenerOptions,
        is_open: &watch::Receiver<bool>,
        handler: H,
    ) -> anyhow::Result<()>
    where
        H: Fn(Connection) -> F + Clone + Send + Sync + 'static,
        F: Future<Output = ()> + Send + 'static,
    {
        let handler = metered(self.budget.clone(), handler);
        for address in addresses {
            let (listener, address, connections) = self.open(*address, options)?;
            let clients = Arc::clone(&self.clients);
            let mode = options.mode.clone();
            let permits = connections.clone();
            let busy = options.busy;
            let bind = move || {
                let listener = Listener::bind(address, mode.clone(), permits.clone(), busy)?;
                Ok(clients.apply(listener, address.port()))
            };
            let is_open = is_open.clone();
            let drain = self.drain.clone();
            let handler = handler.clone();
            let serve = Box::pin(closable_port::serve(listener, bind, is_open, drain, handler));
            self.bound.push(BoundListener { name: options.name, address, connections, serve });
        }
        Ok(())
    }

    /// Binds a port. Returns the listener, its actual address and its connection limits.
    fn open(
        &self,
        address: SocketAddr,
        options: &ListenerOptions,
    ) -> anyhow::Result<(Listener, SocketAddr, ConnectionLimits)> {
        let mut connections = ConnectionLimits::following(options.connections.clone());
        connections = match options.for_users {
            true if options.name == "mx" => self.clients.mx_limits(&connections),
            true => self.clients.limits(&connections),
            // Any program on this machine can connect to this port. Such a program must not be able to lock
            // administrators out by using up all connections.
            false => connections.replacing_in_source(),
        };
        let (mut listener, address) = listen(address, options, &connections)?;
        if options.for_users {
            listener = self.clients.apply(listener, address.port());
        }
        Ok((listener, address, connections))
    }
}

/// Binds a port. Returns the listener and its actual address.
pub(super) fn listen(
    address: SocketAddr,
    options: &ListenerOptions,
    permits: &ConnectionLimits,
) -> anyhow::Result<(Listener, SocketAddr)> {
    let bind = |address| Listener::bind(address, options.mode.clone(), permits.clone(), options.busy);
    let bound = match bind(address) {
        // On a machine without IPv6, `[::]` falls back to `0.0.0.0`.
        Err(error) if address.ip().is_unspecified() && is_unsupported(&error) => {
            bind(SocketAddr::new(IpAddr::V4(Ipv4Addr::UNSPECIFIED), address.port()))
        }
        bound => bound,
    };
    let bound = bound.map_err(|error| with_remedy(error, address.port()));
    let listener = bound.with_context(|| format!("listening at {address} for {}", options.name))?;
    let address = listener.local_address()?;
    Ok((listener, address))
}

/// Adds cause and remedy to the error for a port that is taken. The server does not start without a port, because it
/// would look healthy while it receives no mail.
fn with_remedy(error: io::Error, port: u16) -> io::Error {
    if error.kind() != io::ErrorKind::AddrInUse {
        return error;
    }
    let text = format!(
        "{error}. Another program has port {port}, perhaps only at 127.0.0.1: `sudo ss -ltnp sport = :{port}` names \
         it. Stop and disable it, or change the address in the configuration. If it is an Exim or Postfix that came \
         with another package, install sterna-sendmail in its place"
    );
    io::Error::new(error.kind(), text)
}

fn is_unsupported(error: &io::Error) -> bool {
    let unsupported = [rustix::io::Errno::AFNOSUPPORT, rustix::io::Errno::ADDRNOTAVAIL];
    error.raw_os_error().is_some_and(|code| unsupported.iter().any(|errno| errno.raw_os_error() == code))
}
