//! The world outside the company: a name server, the hosts that send mail, and a server that takes all mail.

use std::net::Ipv4Addr;

use anyhow::Result;
use rand::Rng as _;
use rand::rngs::SmallRng;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::free_port;

use super::options::Target;
use crate::client::sinks::Sinks;

/// Number of other domains. Each has one host.
const DOMAINS: u8 = 250;
/// Number of other people.
const STRANGERS: f64 = 20_000.0;

pub(super) struct Internet {
    pub(super) names: NameServer,
    pub(super) sink: Sinks,
    pub(super) sink_port: u16,
}

impl Internet {
    /// Starts the servers, on the ports of the target if there is one.
    pub(super) fn start(target: Option<&Target>) -> Result<Self> {
        let names = NameServer::start_at(target.map_or(0, |target| target.dns), 3_600);
        for stranger in (0..DOMAINS.into()).map(Stranger) {
            let domain = stranger.domain();
            names.add_text(&domain, "v=spf1 ip4:127.0.0.0/8 -all");
            names.add_text(&format!("_dmarc.{domain}"), "v=DMARC1; p=none");
            names.add_mx(&domain, 10, &stranger.host());
            names.add_address(&stranger.host(), stranger.source());
            names.add_host_name(stranger.source(), &stranger.host());
        }
        let sink_port = target.map_or_else(free_port, |target| target.sink);
        // Sterna and Postfix send to 127.0.0.1, also beside a target with another address.
        let other =
            target.and_then(|target| target.sink_address).filter(|other| *other != Ipv4Addr::LOCALHOST);
        let sink = Sinks::start([Ipv4Addr::LOCALHOST].into_iter().chain(other), sink_port)?;
        Ok(Self { names, sink, sink_port })
    }
}

/// A person in another domain.
#[derive(Debug, Clone, Copy)]
pub(super) struct Stranger(pub(super) usize);

impl Stranger {
    /// Chooses one. A few write often, and most seldom.
    pub(super) fn any(random: &mut SmallRng) -> Self {
        Self(STRANGERS.powf(random.random()) as usize)
    }

    pub(super) fn address(self) -> String {
        format!("person{}@{}", self.0, self.domain())
    }

    /// Returns the name of the host that sends the person's mail.
    pub(super) fn host(self) -> String {
        format!("mail.{}", self.domain())
    }

    /// Returns the address of that host.
    pub(super) fn source(self) -> Ipv4Addr {
        Ipv4Addr::new(127, 2, self.domain_number(), 1)
    }

    fn domain(self) -> String {
        format!("firm{}.test", self.domain_number())
    }

    fn domain_number(self) -> u8 {
        (self.0 % usize::from(DOMAINS)) as u8
    }
}
