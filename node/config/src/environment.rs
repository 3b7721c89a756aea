//! Environment variables that override settings, so that several nodes can share one configuration file.

use super::error::InvalidSetting;
use super::sections::ClusterSection;

const CLUSTER_ADDRESS: &str = "STERNA_CLUSTER_ADDRESS";
const CLUSTER_FRONTEND: &str = "STERNA_CLUSTER_FRONTEND";

/// Values of the variables that are set.
#[derive(Debug, Default)]
pub(super) struct Environment {
    /// Replaces `cluster.address`.
    pub(super) address: Option<String>,
    /// Replaces `cluster.frontend`.
    pub(super) frontend: Option<String>,
}

impl Environment {
    pub(super) fn read() -> Self {
        Self { address: std::env::var(CLUSTER_ADDRESS).ok(), frontend: std::env::var(CLUSTER_FRONTEND).ok() }
    }

    /// Overrides the settings in `cluster` with the variables. Returns an error for each invalid value.
    pub(super) fn apply(&self, cluster: &mut ClusterSection) -> Vec<InvalidSetting> {
        let mut wrong = Vec::new();
        match self.address.as_deref().map(|address| without_needless_brackets(address).parse()) {
            Some(Ok(address)) => cluster.address = Some(address),
            Some(Err(error)) => wrong.push(("cluster.address", format!("{CLUSTER_ADDRESS}: {error}"))),
            None => {}
        }
        match self.frontend.as_deref().map(str::parse) {
            Some(Ok(frontend)) => cluster.frontend = frontend,
            Some(Err(_)) => {
                wrong.push(("cluster.frontend", format!("{CLUSTER_FRONTEND} must be true or false")))
            }
            None => {}
        }
        wrong
    }
}

/// Removes the brackets around an IPv4 address. Kubernetes inserts a pod's address into a fixed template, and
/// the template needs brackets because the address may be IPv6.
fn without_needless_brackets(address: &str) -> String {
    let parts = address.strip_prefix('[').and_then(|rest| rest.split_once(']'));
    match parts {
        Some((host, port)) if host.parse::<std::net::Ipv4Addr>().is_ok() => format!("{host}{port}"),
        _ => address.to_owned(),
    }
}
