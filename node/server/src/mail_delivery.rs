//! Creates the components that deliver mail: to local mailboxes, and from the queue to other servers.

use sterna_gateway_delivery::mta_sts::StsPolicies;
use sterna_gateway_delivery::outbound::{LimitedProviders, Outbound};
use sterna_gateway_delivery::queue::{Worker, WorkerParts};
use sterna_gateway_delivery::reports::{Observer, ReportSender};
use sterna_gateway_delivery::scripts::MailFilter;
use sterna_gateway_net::Drain;
use sterna_gateway_net::client_tls::trusting as trusting_tls;
use sterna_gateway_net::dns::Resolver;
use sterna_node_admin::list_pages;
use sterna_node_cluster::stores::Stores;
use sterna_node_config::{Config, OutboundSection};
use sterna_storage_auxiliary::policy_cache::PolicyCache;

use super::context::NodeContext;

/// Port on which other domains publish their MTA-STS policies.
const HTTPS_PORT: u16 = 443;

/// Creates the `MailFilter`, which runs mail filter scripts and sends this server's own messages to its
/// users.
pub(super) fn mail_filter(config: &Config, context: &NodeContext) -> MailFilter {
    let Stores { directory, mail, .. } = context.stores.clone();
    MailFilter::new(directory, mail, context.deliverer.clone(), config.host_name())
}

/// Creates the sender to other servers. Fails if the resolver or TLS cannot be set up.
fn outbound(
    config: &Config,
    cache: &PolicyCache,
    observer: &Observer,
    drain: &Drain,
    limited: &LimitedProviders,
) -> anyhow::Result<Outbound> {
    let resolver = Resolver::new(&config.dns.dns_config(&config.outbound))?;
    let mut settings = config.outbound.outbound_config(&config.host_name());
    settings.stopped_because = config.is_trial.then_some("a trial copy sends no mail");
    let outbound = Outbound::new(resolver.clone(), settings)?.sharing(limited.clone());
    let is_dane_requested = config.outbound.dane == Some(true);
    if config.outbound.dane != Some(false) {
        outbound.follow_tlsa_records(resolver.clone(), is_dane_requested);
    }
    if is_dane_requested {
        let outbound = outbound.clone();
        // Checks now whether DANE can be used, so that a warning is logged before the first message is sent.
        drain.spawn(async move {
            outbound.follows_tlsa_records().await;
        });
    }
    if config.reports.send {
        outbound.observe_connections(observer.clone());
    }
    if config.outbound.mta_sts {
        outbound.follow_policies(StsPolicies::new(resolver, cache.clone(), trusting_tls(None)?, HTTPS_PORT));
    }
    Ok(outbound)
}

/// Creates the queue worker without starting it.
pub(super) fn queue_worker(config: &Config, context: &NodeContext) -> anyhow::Result<Worker> {
    let NodeContext { observer, drain, .. } = context.clone();
    let cache = PolicyCache::new(context.stores.mail_db.clone());
    let limited = LimitedProviders::default();
    let build = move |config: &Config| outbound(config, &cache, &observer, &drain, &limited);
    let input = |config: &Config| OutboundSection { public_addresses: Vec::new(), ..config.outbound.clone() };
    let outbound = context.config.derive(input, build)?;
    let deliverer = context.deliverer.clone();
    let Stores { mail_db: database, bodies, queue, directory, .. } = context.stores.clone();
    let budget = context.budget.clone();
    let filter = mail_filter(config, context);
    let unsubscribe_url = list_pages::url(config);
    let parts = WorkerParts {
        database,
        bodies,
        queue,
        directory,
        deliverer,
        outbound,
        budget,
        filter,
        unsubscribe_url,
    };
    Ok(Worker::new(parts, context.config.map(|config| config.queue.worker_config())))
}

/// Creates the component that sends reports to other domains.
pub(super) fn report_sender(config: &Config, context: &NodeContext) -> anyhow::Result<ReportSender> {
    Ok(ReportSender {
        observer: context.observer.clone(),
        database: context.stores.mail_db.clone(),
        resolver: Resolver::new(&config.dns.dns_config(&config.outbound))?,
        directory: context.stores.directory.clone(),
        deliverer: context.deliverer.clone(),
    })
}
