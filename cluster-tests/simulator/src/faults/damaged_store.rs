//! Stops a single server, and damages several files of its metadata store at once, as a case for `sterna salvage`.

use std::path::Path;

use anyhow::{Context, Result};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{Rng, SeedableRng};

use super::corruption::{FileDamage, FileKind, Mode, choose_file};
use crate::installation::{DATA, Installation};
use crate::plan::Fault;

/// The numbers of damages in one case.
const DAMAGES: [usize; 8] = [1, 1, 2, 2, 3, 4, 6, 8];
const KINDS: [FileKind; 9] = {
    use FileKind::*;
    [Table, Table, Table, Table, Log, Log, Manifest, LogEnd, StoreFact]
};

/// What a case has destroyed, as far as that can justify a loss.
#[derive(Debug, Default)]
pub(crate) struct Harm {
    /// Whether a table or the log is damaged. No other file has records.
    pub(crate) has_hit_records: bool,
    /// Whether the log, `log.end` or a manifest is damaged. Only these show which files and commits exist.
    pub(crate) has_hit_bounds: bool,
    pub(crate) has_more_than_flips: bool,
    /// Whether `log.end` has more damage than one flip. It then may not show where the confirmed commits end.
    pub(crate) has_lost_log_end: bool,
}

/// Shuts the server down, kills it, or cuts its power. It stays held. Returns whether a file may be torn.
pub(crate) async fn halt_server(it: &Installation, random: &mut StdRng) -> Result<bool> {
    let node = &it.nodes[0];
    let how = *["shutdown", "kill", "power loss"].choose(random).expect("a way");
    it.tell("operator", format!("{how} of {}", node.name));
    it.world.count(format!("phase: {how} before a salvage"));
    if how == "shutdown" {
        it.stop(node).await;
        return Ok(false);
    }
    it.hold(node);
    it.world.kill(node.machine);
    if how == "kill" {
        return Ok(false);
    }
    let damage = it.world.cut_power(node.machine, random)?;
    it.world.machine(node.machine).has_power = true;
    Ok(damage.torn_files > 0)
}

/// Damages the store of the halted server.
pub(crate) fn damage_store(it: &Installation, fault: &Fault) -> Result<Harm> {
    let random = &mut StdRng::seed_from_u64(fault.seed);
    let data = it.path(&it.nodes[0], DATA);
    let mut harm = Harm::default();
    let mut has_hit_log_end = false;
    // A lost part of the log excuses any loss, so many cases spare it.
    let kinds = if random.random_bool(0.3) { &[FileKind::Table][..] } else { &KINDS };
    for _ in 0..*DAMAGES.choose(random).expect("a number") {
        let is_in_store = |path: &Path| path.starts_with("metadata");
        let path = choose_file(&data, kinds, is_in_store, random)
            .or_else(|| choose_file(&data, &KINDS, is_in_store, random));
        let Some(path) = path else { break };
        let kind = FileKind::of(&path);
        let FileDamage { mode, offset, .. } = FileDamage::inflict(&data, &path, Mode::draw(random), random)
            .with_context(|| path.display().to_string())?;
        it.tell(&format!("fault {}", fault.number), format!("{mode:?} {} at {offset}", path.display()));
        mode.count(&it.world, kind.name());
        harm.has_hit_records |= matches!(kind, FileKind::Table | FileKind::Log);
        harm.has_hit_bounds |= matches!(kind, FileKind::Log | FileKind::LogEnd | FileKind::Manifest);
        harm.has_more_than_flips |= mode != Mode::Flip;
        if kind == FileKind::LogEnd {
            harm.has_lost_log_end |= has_hit_log_end || mode != Mode::Flip;
            has_hit_log_end = true;
        }
    }
    Ok(harm)
}

/// Damages the manifest that is in use in a tree of the halted server, or the file that points to it. Describes the damage.
pub(crate) fn damage_manifest(it: &Installation, tree: &str, random: &mut StdRng) -> Result<String> {
    let data = it.path(&it.nodes[0], DATA);
    let current = Path::new(tree).join("current");
    let number = std::fs::read(data.join(&current))?.first_chunk().copied().map(u64::from_le_bytes);
    let manifest = Path::new(tree).join(format!("v{}", number.context("no number of a manifest")?));
    let path = if random.random_bool(0.5) { current } else { manifest };
    // Only a checksum reveals a flipped bit.
    let mode = if random.random_bool(0.5) { Mode::Flip } else { Mode::draw(random) };
    let offset = FileDamage::inflict(&data, &path, mode, random)?.offset;
    Ok(format!("{mode:?} {} at {offset}", path.display()))
}
