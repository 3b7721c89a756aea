//! One server that is killed repeatedly under load, followed by an audit of every message.

use std::ops::RangeInclusive;
use std::thread;
use std::time::{Duration, Instant};

use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use sterna_cluster_tests::server::TestServer;
use sterna_cluster_tests::test_env::{brief_or_thorough, print_uncaptured, setting};
use sterna_cluster_tests::{needs, require};

use super::audit::{self, Counts};
use super::editor;
use super::message::ACCOUNTS;
use super::shared::SharedState;
use super::workload::{Crowd, Far};
use crate::support::mail;

/// The clients. 64 of them store messages.
const CROWD: Crowd = Crowd { mx_senders: 40, submitters: 8, appenders: 16, idlers: 0 };
/// Number of lines that all clients together send and receive between two kills.
const STEPS: RangeInclusive<u64> = 500..=8000;
/// Share of the kills that happen while the server starts.
const WHILE_STARTING: f64 = 0.2;
/// The default of `STERNA_KILL_SEED`.
const SEED: u64 = 5321;

/// Statistics of the kills.
#[derive(Debug, Default)]
struct Deaths {
    kills: u64,
    while_starting: u64,
    restarts: Vec<Duration>,
}

#[test]
fn repeated_kills_lose_no_acknowledged_mail() {
    require!(needs::program("smtp-sink"));
    let kills = setting("STERNA_KILLS").unwrap_or_else(|| brief_or_thorough(5, 10));
    let seed = setting("STERNA_KILL_SEED").unwrap_or(SEED);
    say(&format!("STERNA_KILL_SEED={seed} STERNA_KILLS={kills}"));
    let begin = Instant::now();
    let far = Far::start();
    let mut server = TestServer::start_with(&ACCOUNTS, &far.options());
    let world = SharedState::new([&server], seed);
    let (deaths, editors) = CROWD.around(&world, || kill_again_and_again(&mut server, &world, kills));
    let loaded = begin.elapsed();
    mail::wait_for_empty_queue(&server);
    let found = audit::mailboxes(&world, 0);
    let counts = audit::attempts(&world.ledger, &found, &audit::far(&far.sink), &editors);
    server.cli(&["bodies", "verify", "--read"]);
    audit::quotas(0, &server, &world, &found);
    report(&world, &deaths, &counts, loaded, begin.elapsed());
    say(&editor::report(editors.values()));
}

fn kill_again_and_again(server: &mut TestServer, world: &SharedState, kills: u64) -> Deaths {
    let mut random = StdRng::seed_from_u64(world.seed);
    let mut deaths = Deaths::default();
    let mut longest = Duration::from_millis(500);
    while deaths.kills < kills {
        world.after_steps(random.random_range(STEPS));
        world.fault_started("a kill");
        server.kill();
        deaths.kills += 1;
        // The second kill always hits a start, so that a short run has one too.
        while deaths.kills < kills && (deaths.kills == 1 || random.random_bool(WHILE_STARTING)) {
            server.launch();
            #[expect(clippy::disallowed_methods, reason = "the sleep picks a random moment for the kill")]
            thread::sleep(longest.mul_f64(random.random()));
            server.kill();
            deaths.kills += 1;
            deaths.while_starting += 1;
        }
        let begin = Instant::now();
        server.run();
        deaths.restarts.push(begin.elapsed());
        longest = longest.max(begin.elapsed());
        world.recovered();
    }
    deaths
}

fn report(world: &SharedState, deaths: &Deaths, counts: &Counts, loaded: Duration, all: Duration) {
    let Deaths { kills, while_starting, restarts } = deaths;
    let longest = restarts.iter().max().copied().unwrap_or_default();
    let sum: Duration = restarts.iter().sum();
    say(&format!(
        "{} messages acknowledged in {} s, {kills} kills ({while_starting} of them while starting), \
         restarts {} ms on average, {} ms at most; {} attempts in doubt, of which {} were stored; \
         {} messages in mailboxes, {} at the remote server, {} steps; {} s with the audit",
        counts.promised,
        loaded.as_secs(),
        (sum / restarts.len().max(1) as u32).as_millis(),
        longest.as_millis(),
        counts.doubtful,
        counts.doubtful_there,
        counts.messages,
        counts.far,
        world.steps(),
        all.as_secs(),
    ));
}

fn say(text: &str) {
    print_uncaptured(&format!("kill test: {text}"));
}
