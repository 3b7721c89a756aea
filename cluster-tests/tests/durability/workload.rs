//! Runs all clients while faults are injected. Also runs the remote server for outgoing mail.

use std::collections::HashMap;
use std::thread;

use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::{free_port, loopback_address};
use sterna_cluster_tests::server::{Options, Service};
use sterna_cluster_tests::smtp_sink::Sink;

use super::appender::Appender;
use super::editor::{Editor, Edits};
use super::idler::Idler;
use super::message::ACCOUNTS;
use super::sender::{FAR, Sender};
use super::shared::{SharedState, StopOnPanic};

/// Number of clients of each kind, in addition to one editor per account.
#[derive(Debug, Clone, Copy)]
pub(super) struct Crowd {
    pub(super) mx_senders: usize,
    pub(super) submitters: usize,
    pub(super) appenders: usize,
    pub(super) idlers: usize,
}

impl Crowd {
    /// Runs all clients while `meanwhile` runs, and then waits until they have finished. Returns the result
    /// of `meanwhile` and the results of each editor.
    pub(super) fn around<T>(
        self,
        world: &SharedState,
        meanwhile: impl FnOnce() -> T,
    ) -> (T, HashMap<usize, Edits>) {
        thread::scope(|scope| {
            let _alarm = StopOnPanic(world);
            let mut editors: Vec<_> =
                (0..ACCOUNTS.len()).map(|account| Editor::new(world, account)).collect();
            editors.last_mut().expect("the bulk editor").fill();
            let mx = (0..self.mx_senders).map(|client| (Service::Mx, client));
            let submission = (0..self.submitters).map(|client| (Service::Submissions, client));
            for (service, client) in mx.chain(submission) {
                scope.spawn(move || guarded(world, || Sender::new(world, service, client).run()));
            }
            for client in 0..self.appenders {
                scope.spawn(move || guarded(world, || Appender::new(world, client).run()));
            }
            for client in 0..self.idlers {
                scope.spawn(move || guarded(world, || Idler::new(world, client).run()));
            }
            let work = editors.into_iter().map(|editor| scope.spawn(move || guarded(world, || editor.run())));
            let editors: Vec<_> = work.collect();
            let outcome = meanwhile();
            world.stop_faults();
            let edits = editors.into_iter().map(|editor| editor.join().expect("no editor panics"));
            (outcome, edits.collect())
        })
    }
}

fn guarded<T>(world: &SharedState, work: impl FnOnce() -> T) -> T {
    let _alarm = StopOnPanic(world);
    work()
}

/// A remote server that accepts everything, and a name server with the remote server's records.
pub(super) struct Far {
    pub(super) sink: Sink,
    names: NameServer,
    port: u16,
}

impl Far {
    pub(super) fn start() -> Self {
        let names = NameServer::start();
        let remote = loopback_address();
        let port = free_port();
        names.add_mx(FAR, 10, "mx.far.test");
        names.add_address("mx.far.test", remote);
        Self { sink: Sink::accepting(remote, port), names, port }
    }

    /// Returns the options of a Sterna server that sends its outgoing mail to this remote server. The options
    /// also shorten long waits.
    pub(super) fn options(&self) -> Options {
        Options {
            name_server: Some(self.names.address()),
            outbound_port: Some(self.port),
            settings: SETTINGS.to_owned(),
            ..Options::default()
        }
    }
}

const SETTINGS: &str = "\
    [login]\ntrusted_networks = [\"127.0.0.0/8\"]\nhash_memory_kib = 8192\nhash_passes = 1\n\
    [policy]\nunchecked_networks = [\"127.0.0.0/8\"]\n\
    [queue]\nfirst_retry_seconds = 1\nlongest_retry_seconds = 1\n\
    [bodies]\nstaging_octets = 65536\nsegment_octets = 1048576\nsegment_age_seconds = 1\ngrace_seconds = 60\n";
