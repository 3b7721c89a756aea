//! Builds the judge that each way in gives its mail to.

use sterna_gateway_checks::filters::FiltersConfig;
use sterna_gateway_checks::spam::Advisor;
use sterna_gateway_checks::{Judge, PolicyConfig};
use sterna_gateway_net::dns::{DnsConfig, Resolver};
use sterna_node_config::Config;
use sterna_storage_directory::Directory;

/// The settings that [`judge`] reads and that can change while the node runs.
pub(crate) fn judge_settings(config: &Config) -> (PolicyConfig, FiltersConfig, bool, bool) {
    (config.policy.clone(), config.filters.clone(), config.outbound.ipv6, config.outbound.loopback)
}

/// Returns the judge of one way in.
pub(crate) fn judge(config: &Config, directory: Directory, advisor: Advisor) -> anyhow::Result<Judge> {
    let dns = DnsConfig { retries: 1, ..config.dns.dns_config(&config.outbound) };
    let mut names = config.public_names();
    names.push(config.host_name());
    let judge = Judge::new(Resolver::new(&dns)?, directory, config.policy.clone(), &config.filters, names);
    Ok(judge.with_spam_filter(advisor))
}
