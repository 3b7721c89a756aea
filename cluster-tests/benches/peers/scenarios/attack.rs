//! An attacker tries 500,000 wrong passwords an hour from 10,000 networks, while the owners of the accounts
//! log in. All clients use IMAP with TLS, from addresses in 127.0.0.0/8. The scenario starts a separate
//! server with the default settings.

use std::net::Ipv4Addr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::many_connections::source;
use sterna_cluster_tests::process::raise_descriptors;
use sterna_cluster_tests::server::{Options, Service, TestServer};

use super::BenchContext;
use crate::host::meter::pause;
use crate::results::percentile;
use crate::server::{PASSWORD, address, create_users, restart};

/// Time between two wrong passwords: 500,000 an hour.
const GUESS_INTERVAL: Duration = Duration::from_micros(7_200);
/// Time between the logins of two owners.
const OWNER_INTERVAL: Duration = Duration::from_millis(100);
/// Delay before an owner's mail program retries a login after a temporary error.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// Maximum number of login attempts of an owner's program.
const TRIES: usize = 100;
/// Time that the server needs to clear its queue of password checks, after every attacking network has made
/// its first attempt.
const QUEUE_TIME: Duration = Duration::from_secs(10);

/// Login history of an account's owner. Each owner logs in once during the attack. The server must compute a
/// full password hash for that login, because the password is not in its cache.
#[derive(Clone, Copy, PartialEq)]
enum Owner {
    /// The owner has logged in before the server's restart, from the same address as during the attack.
    Known,
    /// The owner has logged in since the server's restart, from a different address than during the attack.
    New,
    /// The owner has logged in only before the server's restart, from a different address than during the
    /// attack.
    First,
}

fn kind(user: usize) -> Owner {
    [Owner::Known, Owner::New, Owner::First][user % 3]
}

/// Returns an address in the /24 with this number.
fn network(number: usize) -> Ipv4Addr {
    source(number << 8)
}

fn home(user: usize) -> Ipv4Addr {
    network(20_000 + user)
}

pub(super) fn measure(context: &mut BenchContext<'_>) -> Result<()> {
    let (networks, owners) = if context.options.is_quick { (100, 30) } else { (10_000, 1_200) };
    let server = prepare(owners)?;
    let guesses = (OWNER_INTERVAL * owners as u32).div_duration_f64(GUESS_INTERVAL) as usize;
    let answered = AtomicUsize::new(0);
    let began = Instant::now();
    let (waits, took) = thread::scope(|scope| {
        let server = &server;
        let answered = &answered;
        let attack = scope.spawn(move || {
            for number in 0..guesses {
                pause((began + GUESS_INTERVAL * number as u32).saturating_duration_since(Instant::now()));
                scope.spawn(move || {
                    // Three out of four guesses are for an account that exists.
                    let login = address(if number % 4 == 0 { owners + number } else { number / 4 % owners });
                    let answer =
                        log_in(server, network(number % networks), &login, &format!("guess {number}"));
                    answered.fetch_add(usize::from(answer.starts_with("t NO")), Ordering::Relaxed);
                });
            }
            began.elapsed()
        });
        let start = |user: usize| {
            let due = began + OWNER_INTERVAL * user as u32;
            pause(due.saturating_duration_since(Instant::now()));
            scope.spawn(move || log_in_as_owner(server, user).then(|| due.elapsed()))
        };
        let logins: Vec<_> = (0..owners).map(start).collect();
        let waits: Vec<_> = logins.into_iter().map(|login| login.join().ok().flatten()).collect();
        (waits, attack.join())
    });
    let took = took.ok().context("the attacker's thread panicked")?;
    // No machine load is recorded: the meter knows only the server in `context`, and would count this
    // scenario's own server as another program.
    let record = |key, value| context.book.lock().record(key, context.server.name(), value, None);
    record("attack-rate", answered.into_inner() as f64 * 3_600.0 / took.as_secs_f64());
    record("attack-locked", waits.iter().filter(|wait| wait.is_none()).count() as f64);
    let late = (GUESS_INTERVAL * networks as u32 + QUEUE_TIME).div_duration_f64(OWNER_INTERVAL) as usize;
    for (key, owner, users) in [
        ("attack-known", Owner::Known, 0..owners),
        ("attack-new", Owner::New, 0..owners),
        ("attack-first", Owner::First, late..owners),
        ("attack-first-early", Owner::First, 0..late.min(owners)),
    ] {
        let waits = users.filter(|user| kind(*user) == owner).filter_map(|user| waits[user]);
        let mut waits: Vec<f64> = waits.map(|wait| wait.as_secs_f64() * 1_000.0).collect();
        if let Some(wait) = percentile(&mut waits, 0.99) {
            record(key, wait);
        }
    }
    Ok(())
}

/// Starts the server, and logs each owner in once. The accounts are created with a cheap password hash, and
/// this login replaces it with a hash of the default cost. The login cache has no entry for the new hash, so
/// the owner's next login needs a full password check.
fn prepare(owners: usize) -> Result<TestServer> {
    raise_descriptors();
    let options = Options { log_filter: Some("info".into()), ..Options::default() };
    let mut server = TestServer::start_with(&[], &options);
    create_users(&server, owners)?;
    for is_restarted in [false, true] {
        if is_restarted {
            restart(&mut server)?;
        }
        for user in (0..owners).filter(|user| (kind(*user) == Owner::New) == is_restarted) {
            let answer = log_in(&server, home(user), &address(user), PASSWORD);
            ensure!(answer.starts_with("t OK"), "user {user} cannot log in before the attack: {answer}");
        }
    }
    Ok(server)
}

/// Returns whether the owner's login succeeds. Retries only after a temporary error; a lockout or any other
/// answer ends the attempts.
fn log_in_as_owner(server: &TestServer, user: usize) -> bool {
    let from = if kind(user) == Owner::Known { home(user) } else { network(30_000 + user) };
    for _ in 0..TRIES {
        let answer = log_in(server, from, &address(user), PASSWORD);
        if !answer.contains("not possible at the moment") {
            return answer.starts_with("t OK");
        }
        pause(RETRY_DELAY);
    }
    false
}

/// Connects and logs in. Returns the answer, or the error of the connection.
fn log_in(server: &TestServer, from: Ipv4Addr, login: &str, password: &str) -> String {
    let wire = LineClient::connect_from(from, server.port(Service::Imaps));
    let answer = wire.try_start_tls(server.authority()).and_then(|mut wire| {
        wire.try_line()?;
        wire.try_send(format!("t LOGIN {login} \"{password}\"\r\n").as_bytes())?;
        wire.try_line()
    });
    answer.unwrap_or_else(|error| error.to_string())
}
