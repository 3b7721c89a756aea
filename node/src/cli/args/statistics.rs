//! Arguments of `sterna statistics`.

use clap::Args;
use sterna_node_api::StatisticsPeriod;
use sterna_storage_types::DomainName;

/// `sterna statistics`
#[derive(Debug, Args)]
pub struct StatisticsArgs {
    /// Only this domain
    pub domain: Option<DomainName>,
    /// The time to show
    #[arg(long, value_enum, default_value = "day")]
    pub period: StatisticsPeriod,
}
