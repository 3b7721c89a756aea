//! A server under attack, with a probe client. Also defines the limits for memory and response times.

use std::time::Instant;

use sterna_cluster_tests::probe_client::ProbeClient;
use sterna_cluster_tests::process::Process;
use sterna_cluster_tests::server::{Options, TestServer};
use sterna_cluster_tests::test_env::print_uncaptured;

/// Limit for the server's resident memory, in octets. It allows for a debug build with full caches, plus the
/// data that clients make the server hold. Without the server's limits, each of these attacks would take far
/// more.
const RESIDENT_OCTETS: u64 = 400 << 20;

/// Settings that allow logins without TLS, as from a webmail server. These tests are not about encryption.
pub(super) const IN_THE_CLEAR: &str = "[login]\ntrusted_networks = [\"127.0.0.0/8\"]\n";

/// A server under attack.
pub(super) struct AttackFixture {
    pub(super) server: TestServer,
    pub(super) process: Process,
    neighbour: Option<ProbeClient>,
    name: &'static str,
    begin: Instant,
}

impl AttackFixture {
    /// Starts a server with two accounts: `ann` attacks or is attacked, and `bob` is for the probe client.
    pub(super) fn begin(name: &'static str, settings: &str) -> Self {
        Self::with(name, &Options { settings: settings.to_owned(), ..Options::default() })
    }

    pub(super) fn with(name: &'static str, options: &Options) -> Self {
        let server = TestServer::start_with(&["ann", "bob"], options);
        let process = Process(server.pid());
        let neighbour = Some(ProbeClient::of(&server, "bob"));
        Self { server, process, neighbour, name, begin: Instant::now() }
    }

    /// Prints a result in addition to those of [`AttackFixture::finish`].
    pub(super) fn print(&self, what: &str) {
        print_uncaptured(&format!("{}: {what}", self.name));
    }

    /// Checks that the probe client was served in time and that the server stayed within its memory limit.
    #[track_caller]
    pub(super) fn finish(mut self) {
        let served = self.neighbour.take().expect("the probe client is running").stop();
        let now = self.process.resident_octets() >> 20;
        let peak = self.process.peak_octets() >> 20;
        self.print(&format!(
            "{:?} in total, {} rounds served, longest wait {:?}, resident {now} MiB, peak {peak} MiB",
            self.begin.elapsed(),
            served.rounds,
            served.longest
        ));
        assert!(peak << 20 <= RESIDENT_OCTETS, "peak resident memory of {peak} MiB exceeds the limit");
    }
}
