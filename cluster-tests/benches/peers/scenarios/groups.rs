//! Lists the groups of figures and the servers that each group measures, and runs the groups in order.

use anyhow::Result;

use super::{
    Bench, BenchContext, append, attack, checks, cluster, cold, config, crowd, directory, disk, features,
    fetch, fill, folder, growth, idle, memory, million, outgoing, queue, search, smtp, store, written,
};
use crate::server::Server;
use crate::turns::Turn;

/// Figures that are measured together.
pub(crate) struct Group {
    /// Name for the option `--rows`.
    pub(crate) name: &'static str,
    /// Names of the servers that the group measures.
    pub(crate) servers: &'static [&'static str],
    /// Whether the group needs the two large mailboxes that `fill` creates.
    pub(crate) needs_mailboxes: bool,
    /// Measures one server.
    pub(crate) measure: fn(&mut BenchContext<'_>) -> Result<()>,
}

const SINGLE_SERVERS: &[&str] = &["maildir", "sdbox", "baseline", "sterna"];

/// All groups, in the order in which they are measured. The order matters for `rss`, which measures memory.
/// Its figure reflects only the groups from `cluster` onwards, because `cluster` restarts the server.
pub(crate) const GROUPS: [Group; 25] = [
    group("disk", &["maildir", "sdbox", "sterna"], disk::measure),
    group("memory", &["hibernating", "baseline", "sterna"], memory::measure),
    Group { needs_mailboxes: true, ..group("fetch", SINGLE_SERVERS, measure_fetch) },
    Group { needs_mailboxes: true, ..group("store", SINGLE_SERVERS, store::measure) },
    Group { needs_mailboxes: true, ..group("search", SINGLE_SERVERS, search::measure) },
    group("idle", &["maildir", "baseline", "sterna"], idle::measure),
    group("append", &["sdbox", "baseline", "sterna"], append::measure),
    group("smtp", SINGLE_SERVERS, smtp::measure),
    group("checks", &["sterna"], checks::measure),
    group("outgoing", &["maildir", "sterna"], outgoing::measure),
    group("cluster", &["cluster", "sterna"], cluster::measure),
    group("config", &["cluster"], config::measure),
    group("written", &["sdbox", "baseline", "sterna"], written::measure),
    group("rss", &["baseline", "sterna"], memory::measure_loaded),
    group("crowd", &["baseline", "sterna"], crowd::measure),
    group("attack", &["sterna"], attack::measure),
    group("queue", &["sterna"], queue::measure),
    Group { needs_mailboxes: true, ..group("folder", &["sterna"], folder::measure) },
    group("million", &["baseline", "sterna"], million::measure),
    group("directory", &["sterna"], directory::measure),
    group("growth", &["sterna"], growth::cluster::measure),
    group("growth-mail", &["indexing", "cluster", "baseline", "sterna"], growth::mail::measure),
    group("growth-engines", &["sterna"], growth::engines::measure),
    group("growth-rebuild", &["sterna"], growth::rebuild::measure),
    group("features", &["baseline", "sterna"], features::measure),
];

const fn group(
    name: &'static str,
    servers: &'static [&'static str],
    measure: fn(&mut BenchContext<'_>) -> Result<()>,
) -> Group {
    Group { name, servers, needs_mailboxes: false, measure }
}

fn measure_fetch(context: &mut BenchContext<'_>) -> Result<()> {
    cold::measure(context)?;
    fetch::measure(context)
}

/// Measures the server `name` with all selected groups, then verifies its stored messages. The server runs
/// only from its first group to its last. Calls `save` after each group, so that an interrupted benchmark
/// keeps its figures.
pub(crate) fn measure_all(
    Bench { options, library, book, began }: Bench<'_>,
    name: &str,
    start: impl FnOnce() -> Result<Box<dyn Server>>,
    mut turn: Turn<'_>,
    save: impl Fn() -> Result<()>,
) -> Result<()> {
    let wanted = |group: &Group| options.rows.contains(&group.name) && group.servers.contains(&name);
    let groups: Vec<_> = GROUPS.iter().enumerate().filter(|(_, group)| wanted(group)).collect();
    let Some((first, _)) = groups.first() else { return Ok(()) };
    turn.wait_for_group(*first);
    let mut context = BenchContext { server: start()?, turn, options, library, book, began, small_octets: 0 };
    if groups.iter().any(|(_, group)| group.name == "rss") {
        context.attempt("rss", memory::measure_fresh);
    }
    if groups.iter().any(|(_, group)| group.needs_mailboxes) {
        context.attempt("fill", fill::measure);
    }
    for (number, group) in groups {
        context.wait_for_group(number);
        context.attempt(group.name, group.measure);
        save()?;
    }
    context.attempt("verify", |context| context.server.verify());
    Ok(())
}
