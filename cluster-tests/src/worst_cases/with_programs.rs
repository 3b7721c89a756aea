//! Worst cases of the features that need another program beside the server.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Mutex;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::json;

use super::case::SENDER;
use super::features::next_number;
use super::imap_client::{self, Client};
use super::stage::{FeatureCase, Stage};
use crate::bulk_mail;
use crate::fake_clock::FakeClock;
use crate::host::{TIMEOUT, free_port, wait_for, wait_within};
use crate::identity_provider::IdentityProvider;
use crate::knot::Knot;
use crate::server::{DOMAIN, Service, TestServer, address};
use crate::store_clock;

/// The alias domains whose records are published. Each connection publishes three.
const PUBLISHED_NAMES: usize = 300;
/// Seconds by which the clock is set forward: 15 less than a server waits for its first upkeep.
const SKIPPED_SECONDS: i64 = 30 * 60 - 15;

/// The cases.
pub const CASES: &[FeatureCase] = &[AGE_LIMITS, SINGLE_SIGN_ON, PUBLISHING];

/// Needs libfaketime.
pub const AGE_LIMITS: FeatureCase = FeatureCase {
    name: "feature: 20 age limits, 1,000 accounts and 131,072 old messages",
    routes: &[],
    prepare: old_mail,
    send: await_expiry,
};

/// Needs OpenSSL.
pub const SINGLE_SIGN_ON: FeatureCase = FeatureCase {
    name: "feature: single sign-on with tokens of 450 groups",
    routes: &[],
    prepare: identity_provider,
    send: |stage| first_failure((0..20).map(|_| sign_on(stage)), "OK"),
};

/// Needs Knot DNS.
pub const PUBLISHING: FeatureCase = FeatureCase {
    name: "feature: publishing of the DNS records of 300 names",
    routes: &[],
    prepare: zone_with_aliases,
    send: |stage| first_failure((0..3).map(|_| publish(stage)), "200"),
};

fn first_failure(mut outcomes: impl Iterator<Item = String>, success: &str) -> String {
    outcomes.find(|outcome| outcome != success).unwrap_or_else(|| success.to_owned())
}

/// Stores mail that is two days old by both clocks. The daily upkeep begins soon after this function returns.
fn old_mail(stage: &mut Stage) {
    stage.create_accounts(DOMAIN, 1000);
    // Only the last limit applies to a folder, so each folder is compared with all.
    let mut limits: Vec<String> = (1..20).map(|number| format!("{number:0190}/*=1")).collect();
    limits.push("*=1".to_owned());
    stage.token.ok("PATCH", &format!("/domains/{DOMAIN}"), &json!({ "age_limits": limits }));
    let clock = FakeClock::default();
    clock.set(-2 * 24 * 60 * 60);
    stage.server.restart_in(clock.environment());
    bulk_mail::append(&stage.server, SENDER, "INBOX", 0..stage.scaled(512) as u64, 5);
    let mut client = Client::log_in(&stage.server);
    client.run("SELECT INBOX");
    (0..8).for_each(|_| client.run("COPY 1:* INBOX"));
    drop(client);

    clock.set(0);
    stage.server.stop();
    store_clock::advance(&stage.server, Duration::from_hours(48));
    stage.server.run();
    stage.server.restart_in(clock.environment_with_timers());
    let age = || upkeep_metric(&stage.server, "oldest_task_age_seconds");
    wait_for("the pause of the upkeep", || age().filter(|seconds| *seconds > 0.0));
    clock.set(SKIPPED_SECONDS);
    // The jump must precede the measurement, whose connections would time out.
    wait_for("the jump of the clock", || {
        (age()? > 600.0 || upkeep_metric(&stage.server, "done_total")? > 0.0).then_some(())
    });
    stage.keep(clock);
}

fn upkeep_metric(server: &TestServer, name: &str) -> Option<f64> {
    let series = format!("sterna_background_{name}{{kind=\"upkeep\"}} ");
    let (_, text) = server.get(Service::Monitoring, "/metrics")?;
    text.lines().find_map(|line| line.strip_prefix(&series)?.parse().ok())
}

/// The work is the server's own, so only one connection asks for its end.
fn await_expiry(stage: &Stage) -> String {
    static ASKING: Mutex<()> = Mutex::new(());
    let _turn = ASKING.lock().expect("the old mail expires");
    let path = format!("/accounts/{}", address(SENDER));
    wait_within(2 * TIMEOUT, "the expiry", || (stage.token.get(&path)["messages"] == 0).then_some(()));
    "OK".to_owned()
}

/// Hands the clients a SASL response with a token, which has nearly the greatest length.
fn identity_provider(stage: &mut Stage) {
    let mut provider = IdentityProvider::create();
    provider.start();
    stage.configure(&format!(
        "[[login.oidc]]\nissuer = {:?}\nauthority = {:?}\naudience = [\"mail\"]",
        provider.issuer(),
        provider.authority()
    ));
    let groups: Vec<String> = (0..450).map(|number| format!("group{number:04}")).collect();
    let user = address(SENDER);
    let claims =
        json!({ "email": user, "email_verified": true, "sub": user, "aud": "mail", "groups": groups });
    let token = provider.sign(claims, 3600);
    stage.prepared = BASE64_STANDARD.encode(format!("n,,\u{1}auth=Bearer {token}\u{1}\u{1}"));
    stage.keep(provider);
    wait_for("the keys of the provider", || (sign_on(stage) == "OK").then_some(()));
}

fn sign_on(stage: &Stage) -> String {
    let mut client = wait_within(imap_client::TIMEOUT, "a greeting", || Client::connect(&stage.server));
    client.0.send_line(&format!("t AUTHENTICATE OAUTHBEARER {}", stage.prepared));
    let line = client.0.line().expect("an answer");
    assert!(!line.starts_with('+'), "the token is refused: {line}");
    if line.starts_with("t OK") {
        return "OK".to_owned();
    }
    line.split(' ').skip(1).take(2).collect::<Vec<_>>().join(" ")
}

fn alias(number: usize) -> String {
    format!("name{number}.{DOMAIN}")
}

fn zone_with_aliases(stage: &mut Stage) {
    let at = SocketAddr::from((Ipv4Addr::LOCALHOST, free_port()));
    let knot = Knot::start_at(at, DOMAIN, "ns 60 A 127.0.0.1\n");
    stage.configure(&format!(
        "[[dns.zone]]\nnames = [\"{DOMAIN}\"]\nserver = \"{at}\"\nkey_file = {:?}\n[dkim]\nname_server_port = {}",
        knot.key(),
        at.port()
    ));
    stage.keep(knot);
    stage.appoint_for_server();
    for number in 0..stage.scaled(PUBLISHED_NAMES) {
        stage.token.ok("POST", "/alias-domains", &json!({ "name": alias(number), "target": DOMAIN }));
    }
}

/// Repeats a refused request, because the server publishes the DKIM keys of the same names meanwhile.
fn publish(stage: &Stage) -> String {
    let path = format!("/domains/{}/dns/changes", alias(next_number() % stage.scaled(PUBLISHED_NAMES)));
    let ask = || stage.ask("POST", &path, &json!({}));
    (0..4).map(|_| ask()).find(|outcome| outcome == "200").unwrap_or_else(ask)
}
