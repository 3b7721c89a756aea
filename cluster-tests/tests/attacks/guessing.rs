//! Password guessing at full speed, from many addresses at once and over every protocol.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::many_connections::source;
use sterna_cluster_tests::server::{PASSWORD, Service, address};
use sterna_cluster_tests::test_env::brief_or_thorough;

use super::support::{AttackFixture, IN_THE_CLEAR};

const THREADS: usize = 8;
/// Accounts that log in during the attack.
const ACCOUNTS: [&str; 5] = ["ann", "cyd", "dan", "eve", "fay"];

/// Tries a wrong password over one protocol. Returns whether the connection remains open.
fn guess(wire: &mut LineClient, service: Service, number: usize) -> bool {
    // Half of the guesses are for an account that exists.
    let login = if number.is_multiple_of(2) {
        address("ann")
    } else {
        format!("nobody{}@example.test", number % 997)
    };
    let password = format!("guess {number}");
    let sent = match service {
        Service::Imap => wire.try_send(format!("a LOGIN {login} \"{password}\"\r\n").as_bytes()),
        _ => {
            let credentials = STANDARD.encode(format!("\0{login}\0{password}"));
            wire.try_send(format!("AUTH PLAIN {credentials}\r\n").as_bytes())
        }
    };
    if sent.is_err() {
        return false;
    }
    let Some(answer) = wire.line() else { return false };
    let is_refusal = match service {
        Service::Imap => {
            answer.starts_with("a NO [AUTHENTICATIONFAILED]") || answer.starts_with("a NO [UNAVAILABLE]")
        }
        Service::Pop3 => answer.starts_with("-ERR [AUTH]") || answer.starts_with("-ERR [SYS/TEMP]"),
        _ => answer.starts_with("535") || answer.starts_with("454"),
    };
    assert!(is_refusal || answer.starts_with("* BYE") || answer.starts_with("421"), "{answer}");
    is_refusal
}

fn connect(fixture: &AttackFixture, service: Service, number: usize) -> LineClient {
    let port = fixture.server.port(service);
    let mut wire = LineClient::connect_from(source(number), port);
    if service == Service::Submissions {
        wire = wire.start_tls(fixture.server.authority());
        wire.expect_reply("220");
        wire.ask("EHLO client.example", "250");
    } else {
        wire.line();
    }
    wire
}

/// Logs in from the IP address that `place` selects. Returns how long the login took.
fn log_in(fixture: &AttackFixture, account: &str, place: usize) -> Duration {
    let begin = Instant::now();
    let mut wire = LineClient::connect_from(source(100_000 + place), fixture.server.port(Service::Imap));
    wire.expect("* OK");
    wire.send_line(&format!("a LOGIN {} \"{PASSWORD}\"", address(account)));
    wire.expect("a OK");
    begin.elapsed()
}

/// Returns the number of logins, and the median, 99th percentile and maximum of their durations.
fn summary(times: &mut [Duration]) -> String {
    times.sort();
    let share = |percent: usize| times[(times.len() * percent / 100).min(times.len() - 1)];
    format!("{} logins, p50 {:?}, p99 {:?}, slowest {:?}", times.len(), share(50), share(99), share(100))
}

#[test]
fn password_guessing_does_not_block_other_logins() {
    let settings = IN_THE_CLEAR.to_owned() + "hash_memory_kib = 8192\nhash_passes = 1\n";
    let fixture = AttackFixture::begin("guessing", &settings);
    ACCOUNTS[1..].iter().for_each(|account| fixture.server.add_account(account));
    // Attempts per thread. Most attempts are refused because their IP address is locked out. This is realistic:
    // after a few minutes, the same is true of any guessing attack at full speed.
    let tries: usize = brief_or_thorough(1_000, 2_500);
    log_in(&fixture, ACCOUNTS[0], 0);
    let running = AtomicUsize::new(THREADS);
    let begin = Instant::now();
    std::thread::scope(|scope| {
        for thread in 0..THREADS {
            let fixture = &fixture;
            let running = &running;
            scope.spawn(move || {
                let services = [Service::Imap, Service::Pop3, Service::Imap, Service::Submissions];
                let service = services[thread % services.len()];
                let mut number = 0;
                while number < tries {
                    // Each IP address makes a thousand attempts, so it is locked out for most of them.
                    let mut wire = connect(fixture, service, thread * 1_000 + number / 1_000);
                    while number < tries && guess(&mut wire, service, thread * 100_000 + number) {
                        number += 1;
                    }
                }
                running.fetch_sub(1, Ordering::Relaxed);
            });
        }
        // Every account must still be able to log in from its usual IP address, and all but the attacked one, which
        // is the first, also from a new one.
        let mut at_home = Vec::new();
        let mut elsewhere = Vec::new();
        while running.load(Ordering::Relaxed) > 0 {
            for (home, account) in ACCOUNTS.into_iter().enumerate() {
                at_home.push(log_in(&fixture, account, home));
            }
            #[expect(
                clippy::disallowed_methods,
                reason = "without a pause the logins would occupy a whole processor"
            )]
            std::thread::sleep(Duration::from_millis(50));
            let number = elsewhere.len();
            elsewhere.push(log_in(
                &fixture,
                ACCOUNTS[1 + number % (ACCOUNTS.len() - 1)],
                ACCOUNTS.len() + number,
            ));
        }
        fixture.print(&format!("from known addresses during the attack: {}", summary(&mut at_home)));
        fixture.print(&format!("from new addresses during the attack: {}", summary(&mut elsewhere)));
    });
    let took = begin.elapsed();
    let rate = (tries * THREADS) as f64 / took.as_secs_f64();
    fixture.print(&format!("{} failed logins in {took:?}, {rate:.0} a second", tries * THREADS));
    fixture.finish();
}
