//! The primary region goes on while its standby copies nothing. Then the standby is promoted, and the old region
//! returns. After the merge, nothing acknowledged may be missing, and no access may have returned.
//!
//! `STERNA_MERGES` sets the number of random plans, `STERNA_MERGE_SEED` the seed of the first one, and
//! `STERNA_MERGES_PARALLEL` how many run at once.

use std::fs;
use std::net::Ipv4Addr;

use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;
use rand::{Rng as _, SeedableRng as _};
use serde_json::Value;
use sterna_cluster_tests::cluster::node;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::{TIMEOUT, wait_for, wait_within};
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::TestServer;

use super::gap_steps::{Ledger, Step};
use super::plan::pick;
use super::seeds::Seeds;
use crate::regions::backup_mx::{found, join, status};
use crate::regions::pair::{Places, is_primary};
use crate::support::many_accounts::QUICK_LOGINS;

const STEPS: [Step; 11] = [
    Step::LongMail,
    Step::Quarantine,
    Step::Recall,
    Step::LegalHold,
    Step::Schedule,
    Step::Cancel,
    Step::Suspend,
    Step::ChangePassword,
    Step::AddAccount,
    Step::DeleteAccount,
    Step::RotateKey,
];

#[derive(Debug)]
struct Plan {
    /// Selects the accounts and messages of the steps.
    seed: u64,
    /// Whether each region has its own bodies.
    has_own_bodies: bool,
    steps: Vec<Step>,
    /// Whether the standby holds a message, and is promoted while it runs.
    holds_mail: bool,
    /// Whether the new primary region rotates the key before the merge.
    rotates_again: bool,
}

impl Plan {
    /// Two consecutive seeds have all steps between them.
    fn draw(seed: u64) -> Self {
        let mut dice = StdRng::seed_from_u64(seed);
        let mut steps = Vec::new();
        for (place, step) in (0..).zip(STEPS) {
            let least = usize::from(seed % 2 == place % 2);
            steps.extend(std::iter::repeat_n(step, least.max(pick(&mut dice, &[0, 1, 1, 2]))));
        }
        steps.shuffle(&mut dice);
        Self {
            seed: dice.random(),
            has_own_bodies: seed % 3 != 2,
            steps,
            holds_mail: dice.random_ratio(1, 2),
            rotates_again: dice.random_ratio(1, 4),
        }
    }
}

fn prepare(plan: &Plan, places: &Places, names: &NameServer, region: &str) -> TestServer {
    let mut options = places.options(region);
    if !plan.has_own_bodies {
        options.settings.truncate(options.settings.find("[standby]").expect("a section"));
    }
    options.settings += &format!(
        "{QUICK_LOGINS}[policy]\nunchecked_networks = []\nunknown_sender_score = 0\n[search]\nindex = false\n"
    );
    options.cluster += &format!("secret_file = {:?}\n", places.path("cluster-secret"));
    options.name_server = Some(names.address());
    node(&options)
}

/// Waits until the standby has everything that exists now.
fn await_copies(plan: &Plan, standby: &TestServer) {
    let now = std::time::Instant::now();
    wait_for("complete copies", || {
        let backup = &status(standby)["backup"];
        let bodies = if plan.has_own_bodies { backup["bodies"]["age_seconds"].as_u64()? } else { 0 };
        (backup["copy_age_seconds"].as_u64()?.max(bodies) + 1 < now.elapsed().as_secs()).then_some(())
    });
}

/// Returns the report of the unfinished merge, if there is one.
fn report(node: &TestServer) -> Option<Value> {
    let listed = run(&mut node.command(&["region", "merges", "--json"])).stdout;
    let listed: Value = serde_json::from_str(&listed).ok()?;
    let items = listed.as_array().or_else(|| listed["items"].as_array())?;
    items.iter().find(|it| it["report"].is_string()).cloned()
}

/// Does the operator's part of the merge. It never accepts a loss of mail.
fn finish_merge(returned: &TestServer, primary: &TestServer, new_accounts: &[String]) {
    for account in new_accounts {
        wait_within(2 * TIMEOUT, &format!("a report that names {account}"), || {
            report(primary).filter(|report| report["unmerged"].to_string().contains(account.as_str()))
        });
    }
    for account in new_accounts {
        primary.cli(&["account", "add", account, "--no-password"]);
        primary.cli(&["alias", "add", &format!("merge-{account}"), account]);
    }
    let begun = std::time::Instant::now();
    wait_within(3 * TIMEOUT, "the merge", || {
        let report = report(primary).unwrap_or_default();
        assert!(begun.elapsed() < 2 * TIMEOUT, "the merge does not end: {report}");
        if let Some(id) = report["report"].as_str().filter(|_| report["loses_mail"] == false) {
            // This fails if the report has just changed.
            run(&mut primary.command(&["region", "confirm", "--yes", id]));
        }
        let is_past = |entry: fs::DirEntry| entry.file_name().to_string_lossy().starts_with("removed-");
        let is_merged = returned.log().contains("former state is merged and deleted");
        (is_merged && !fs::read_dir(returned.data()).ok()?.flatten().any(is_past)).then_some(())
    });
}

/// Carries out a plan. Returns the number of acknowledged messages.
fn merge_after_gap(plan: &Plan) -> usize {
    let places = Places::new();
    let names = NameServer::start();
    names.add_host_name(Ipv4Addr::LOCALHOST, "client.example");
    names.add_address("client.example", Ipv4Addr::LOCALHOST);
    let [mut south, mut north] = ["south", "north"].map(|region| prepare(plan, &places, &names, region));
    found(&mut south);
    join(&mut north, &south);
    let mut ledger = Ledger::begin(&south, plan.seed);
    await_copies(plan, &north);

    north.stop();
    plan.steps.iter().for_each(|step| ledger.apply(&south, *step));
    south.kill();
    if plan.holds_mail {
        north.run();
        ledger.hold_on_standby(&north);
    }
    north.cli(&["region", "promote", "--accept-loss"]);
    if !plan.holds_mail {
        north.launch();
    }
    wait_for("the new primary region", || is_primary(&north).then_some(()));
    if plan.rotates_again {
        north.cli(&["cluster", "key", "rotate"]);
    }
    south.launch();
    finish_merge(&south, &north, &ledger.new_accounts());
    wait_for("the held mail", || (!north.data().join("holding").exists()).then_some(()));
    ledger.audit(&north)
}

#[test]
fn random_gaps_lose_no_mail_or_revocation() {
    let seeds = Seeds { variable: "STERNA_MERGE", first: 5500, test: "random_gaps" };
    seeds.run(Plan::draw, merge_after_gap);
}
