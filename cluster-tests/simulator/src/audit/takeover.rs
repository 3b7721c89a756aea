//! Checks that the other nodes take over the work of a failed one within 30 seconds (I4).

use std::time::Duration;

use anyhow::{Result, ensure};
use rand::Rng;
use rand::seq::IndexedRandom;

use crate::load::Company;
use crate::plan::Kind;

const TAKEOVER_TIME: Duration = Duration::from_secs(30);
const SHARDS: f64 = 256.0;

pub(super) async fn check(company: &Company) -> Result<()> {
    let it = &company.it;
    let mut nodes: Vec<_> = it.nodes.iter().filter(|node| node.is_primary.get()).collect();
    if nodes.len() < 3 {
        return Ok(());
    }
    let random = &mut it.world.random();
    let victim = *nodes.choose(random).expect("a node");
    nodes.retain(|node| node.machine != victim.machine);
    // The victim may have claimed some of this mail.
    for _ in 0..4 {
        company.send_out(random).await;
    }
    it.world.sleep(Duration::from_millis(random.random_range(0..100))).await;
    it.tell("auditor", format!("kills {}, and waits for the others", victim.name));
    let span = it.history.borrow_mut().begin(Kind::Kill, it.world.now());
    it.hold(victim);
    it.world.kill(victim.machine);
    it.world.sleep(TAKEOVER_TIME).await;
    let mut shards = 0.0;
    for node in &nodes {
        let mut appends = 0..1;
        it.within(Duration::from_secs(5), company.append_while(random, node, || appends.next().is_some()))
            .await?;
        let metrics = it.monitor(node, "/metrics").await?;
        let line =
            metrics.lines().find_map(|line| line.strip_prefix("sterna_background_shards{kind=\"packing\"} "));
        shards += line.and_then(|count| count.parse().ok()).unwrap_or(0.0);
    }
    ensure!(shards == SHARDS, "the other nodes own {shards} shards");
    let is_claimed = |entry: &&serde_json::Value| entry["state"] == "active";
    let before = it.list(nodes[0], "/queue").await?;
    it.world.sleep(Duration::from_secs(2)).await;
    let after = it.list(nodes[0], "/queue").await?;
    let stuck = after.iter().filter(is_claimed).find(|entry| before.contains(entry));
    ensure!(stuck.is_none(), "a queue entry stays claimed: {stuck:?}");
    it.world.count("phase: work taken over in time");
    it.release(victim);
    it.history.borrow_mut().end(span, it.world.now());
    Ok(())
}
