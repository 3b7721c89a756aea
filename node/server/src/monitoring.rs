//! The monitoring port. It opens before the stores do, so that an orchestrator can distinguish a waiting node
//! from a failed one. At shutdown it closes last.

use std::sync::Arc;
use std::time::Duration;

use sterna_gateway_net::{ConnectionLimits, Drain, ProxyProtocol};
use sterna_node_admin::http;
use sterna_node_admin::metrics::{MeasuredNode, MetricsExporter};
use sterna_node_cluster::readiness::Readiness;
use sterna_node_config::{Config, LiveConfig};

use super::context::NodeContext;
use super::listeners::{ListenerOptions, listen};
use super::services::admin_options;

/// The open monitoring ports.
pub(super) struct MonitoringPorts {
    drain: Drain,
    /// `None` if no port is configured; then no metrics are recorded.
    metrics: Option<MetricsExporter>,
}

impl MonitoringPorts {
    /// Opens and serves the configured ports.
    pub(super) fn open(live: &LiveConfig, readiness: &Readiness) -> anyhow::Result<Self> {
        let config = live.current();
        let drain = Drain::new();
        if config.monitoring.listen.is_empty() {
            return Ok(Self { drain, metrics: None });
        }
        let metrics = MetricsExporter::install(readiness.clone())?;
        drain.spawn(metrics.clone().run_upkeep());
        let options = ListenerOptions { name: "monitoring", ..admin_options() };
        let permits = ConnectionLimits::following(options.connections.clone());
        // Some balancers, such as AWS's, send a PROXY header in health checks too.
        let networks = live.map(|config| config.proxy_protocol.networks.clone());
        let balancers = Arc::new(ProxyProtocol::new(networks, &permits).optional());
        for address in &config.monitoring.listen {
            let (listener, address) = listen(*address, &options, &permits)?;
            tracing::info!(role = options.name, %address, "listening");
            let handler = http::monitoring_handler(readiness.clone(), metrics.clone(), drain.clone());
            drain.spawn(listener.behind(Arc::clone(&balancers)).serve(drain.clone(), handler));
        }
        Ok(Self { drain, metrics: Some(metrics) })
    }

    /// Adds the node's state to the metrics.
    pub(super) fn measure(
        &self,
        config: &Config,
        node: &NodeContext,
        connections: Vec<(&'static str, ConnectionLimits)>,
    ) {
        if let Some(metrics) = &self.metrics {
            metrics.set_node(MeasuredNode {
                connections,
                bodies: node.stores.bodies.clone(),
                tls: node.tls.clone(),
                acme: node.acme.clone(),
                data: config.server.data.clone(),
                cluster: node.cluster.clone(),
            });
        }
    }

    /// Closes the ports. Requests in progress are dropped, because the process is about to exit.
    pub(super) async fn close(self) {
        self.drain.shut_down(Duration::ZERO).await;
    }
}
