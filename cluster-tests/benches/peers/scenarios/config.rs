//! Time until all nodes apply a change of the directory, as reported by the nodes.

use anyhow::{Context as _, Result, bail};
use serde_json::Value;
use sterna_cluster_tests::server::TestServer;

use super::BenchContext;
use super::context::LARGE_USER;
use crate::results::percentile;
use crate::server::address;

/// Changes in one run.
const CHANGES: usize = 200;
/// Number of changes between two checks. A check reads the account back from every node, to confirm that the
/// node has really applied the change.
const LOOKED_AT: usize = 20;

pub(super) fn measure(context: &mut BenchContext<'_>) -> Result<()> {
    context.settle();
    let mut run = 0;
    context.runs(|context| {
        run += 1;
        let changes = if context.options.is_quick { LOOKED_AT } else { CHANGES };
        let meter = context.meter();
        let mut waits = Vec::with_capacity(changes);
        let nodes = context.server.nodes();
        for change in 0..changes {
            let name = format!("change {change} of run {run}");
            waits.push(rename(nodes[change % nodes.len()], &name, nodes.len())?);
            if change % LOOKED_AT == 0 {
                nodes.iter().try_for_each(|node| has_name(node, &name))?;
            }
        }
        let load = meter.read();
        for (key, part) in [("config-p50", 0.5), ("config-p99", 0.99), ("config-most", 1.0)] {
            let value = percentile(&mut waits, part).context("the run made no changes")?;
            context.record(key, value, load);
        }
        Ok(())
    })
}

/// Changes the account's name on one node. Returns the milliseconds until all nodes reported that they had
/// applied the change.
fn rename(node: &TestServer, name: &str, nodes: usize) -> Result<f64> {
    let changed = node.cli(&["account", "set", &address(LARGE_USER), "--name", name, "--json"]).stdout;
    let in_force = serde_json::from_str::<Value>(&changed)?["in_force"].take();
    if in_force["on_nodes"].as_u64() != Some(nodes as u64) {
        bail!("fewer than {nodes} nodes apply {name:?}: {in_force}");
    }
    in_force["milliseconds"].as_f64().context("in_force.milliseconds is missing")
}

fn has_name(node: &TestServer, name: &str) -> Result<()> {
    let shown = node.cli(&["account", "show", &address(LARGE_USER), "--json"]).stdout;
    match serde_json::from_str::<Value>(&shown)?["name"].as_str() {
        Some(found) if found == name => Ok(()),
        found => bail!("a node reported that it applies the name {name:?}, but it returns {found:?}"),
    }
}
