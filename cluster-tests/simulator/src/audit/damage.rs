//! Checks that damage never replaces a sound copy, and that all copies become sound again without a command (I14). It
//! compares the stored octets with those from before the damage.

use std::rc::Rc;
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use serde_json::Value;

use crate::installation::{DamagedObject, Installation, Node, Place, Replica, is_body};
use crate::plan::Kind;

const LOOK_INTERVAL: Duration = Duration::from_millis(250);
/// Covers several scrubs, and the time until backups expire and garbage is deleted. A failed backup is repeated
/// after ten minutes.
const REPAIR_TIMEOUT: Duration = Duration::from_secs(850);

/// Follows each damaged object until it is repaired or deleted.
pub(crate) async fn follow_damage(it: Rc<Installation>) {
    // The copies that were intact at the last look.
    let mut intact: Vec<Replica> = Vec::new();
    loop {
        it.world.sleep(LOOK_INTERVAL).await;
        let mut ended = Vec::new();
        let former = std::mem::take(&mut intact);
        let history = it.history.borrow();
        for (index, damage) in history.damaged.iter().enumerate().filter(|(_, it)| it.ended.is_none()) {
            for other in it.other_replicas(&damage.replica) {
                let content = it.read_object(&other);
                let is_own = |it: &DamagedObject| it.replica == other && it.damaged == content;
                if content.as_ref() == Some(&damage.original) {
                    intact.push(other);
                } else if content.is_some()
                    && (is_body(&other.key) || content == damage.damaged)
                    && former.contains(&other)
                    && !history.damaged.iter().any(is_own)
                {
                    it.world.fail("I14: damage replaces a sound copy", &other.key, it.describe(&other));
                }
            }
            if let Some(outcome) = outcome(&it, damage) {
                it.world.count(format!("phase: damaged object {outcome}"));
                ended.push(index);
            }
        }
        drop(history);
        for index in ended {
            it.history.borrow_mut().damaged[index].ended = Some(it.world.now());
        }
    }
}

/// Returns how a damage has ended, if it has.
fn outcome(it: &Installation, damage: &DamagedObject) -> Option<&'static str> {
    let DamagedObject { replica, original, damaged, at, .. } = damage;
    // A backup's metadata is encrypted anew when it is written again, and a key after a rotation.
    // A domain whose first key was lost with its commit gets another one.
    let is_key = replica.key.starts_with("keys/");
    let has_rotated = it.history.borrow().had(Duration::ZERO, Duration::MAX, |kind| kind == Kind::Rotation);
    let may_change =
        if is_key { has_rotated || !it.history.borrow().losses.is_empty() } else { !is_body(&replica.key) };
    let is_sound = |content: &Vec<u8>| content == original || may_change && Some(content) != damaged.as_ref();
    let others: Vec<_> =
        it.other_replicas(replica).iter().filter_map(|other| it.read_object(other)).collect();
    // A backup or a standby keeps what is left of an object that it has not copied before.
    if damaged.as_ref().is_some_and(|damaged| others.contains(damaged)) {
        return None;
    }
    match it.read_object(replica) {
        Some(content) => is_sound(&content).then_some("repaired"),
        None if is_key => None,
        None => {
            let is_deleted = damaged.is_some() || it.was_asked_to_delete(replica, *at);
            // A backup may still have what the server and its standby have deleted.
            let original = Replica { place: it.places()[0], key: replica.key.clone() };
            let is_lost = |other: &DamagedObject| {
                other.replica == original && other.damaged.is_none() && other.ended.is_none()
            };
            let awaits_repair = *replica != original && it.history.borrow().damaged.iter().any(is_lost);
            let is_garbage =
                replica.place != Place::BACKUP && it.read_object(&original).is_none() && !awaits_repair;
            (is_deleted && is_garbage || others.is_empty()).then_some("deleted as garbage")
        }
    }
}

/// Waits until no object is damaged, and the record of damage is empty.
pub(super) async fn check_repaired(it: &Installation, node: &Node) -> Result<()> {
    let is_sound = async || check_objects(it, |_| false).and(check_record(it, node).await);
    let Err(error) = it.retry(REPAIR_TIMEOUT, is_sound).await else { return Ok(()) };
    let has_losses = !it.history.borrow().losses.is_empty();
    let has_switched = it.history.borrow().had(Duration::ZERO, Duration::MAX, |kind| kind == Kind::Switch);
    if !has_losses && !has_switched {
        return Err(error);
    }
    // After a promotion or a restore, objects can leak, and after a switch those of the former primary region.
    // Nothing reads or deletes those.
    check_record(it, node).await?;
    let mut leaks = standby_leftovers(it);
    if !has_losses {
        return check_objects(it, |copy| {
            it.places().get(1) == Some(&copy.place) && leaks.contains(&copy.key)
        });
    }
    let verified = it.call(node, "POST /bodies/verify", Value::Null).await?;
    let problems = verified["problems"].as_array().into_iter().flatten().filter_map(Value::as_str);
    leaks.extend(problems.filter(|problem| is_leak(problem)).map(str::to_owned));
    check_objects(it, |copy| {
        copy.key.split('/').next_back().is_some_and(|name| leaks.iter().any(|leak| leak.contains(name)))
    })
}

/// Returns the keys that the primary region has deleted and the standby's bucket still has. `bodies verify` does not
/// list these. A former primary region's bucket keeps its abandoned uploads, for example.
fn standby_leftovers(it: &Installation) -> Vec<String> {
    if !it.shape.has_standby_bucket {
        return Vec::new();
    }
    let places = it.places();
    let originals = it.objects_in(places[1]).into_iter().map(|copy| Replica { place: places[0], ..copy });
    originals
        .filter(|original| is_body(&original.key) && it.read_object(original).is_none())
        .filter(|original| it.was_asked_to_delete(original, Duration::ZERO))
        .map(|original| original.key)
        .collect()
}

/// Returns whether a problem of `bodies verify` is an object that nothing needs.
pub(super) fn is_leak(problem: &str) -> bool {
    problem.contains("Unreferenced") || problem.contains("Orphan")
}

fn check_objects(it: &Installation, has_leaked: impl Fn(&Replica) -> bool) -> Result<()> {
    let history = it.history.borrow();
    let describe = |damage: &DamagedObject| {
        let state = if damage.damaged.is_some() { "damaged" } else { "missing" };
        let now = |copy: &Replica| {
            let state = match it.read_object(copy) {
                None => "missing",
                Some(content) if content == damage.original => "sound",
                Some(_) => "damaged",
            };
            format!("{state} in {:?}", copy.place)
        };
        let copies = [vec![damage.replica.clone()], it.other_replicas(&damage.replica)].concat();
        let copies: Vec<_> = copies.iter().map(now).collect();
        format!(
            "{} is {state} since {:.1?} (now {})",
            it.describe(&damage.replica),
            damage.at,
            copies.join(", ")
        )
    };
    let open = history.damaged.iter().filter(|it| it.ended.is_none() && !has_leaked(&it.replica));
    let open: Vec<_> = open.map(describe).collect();
    ensure!(open.is_empty(), open.join("; "));
    Ok(())
}

async fn check_record(it: &Installation, node: &Node) -> Result<()> {
    for finding in it.list(node, "/damage").await? {
        let name = finding["name"].as_str().unwrap_or_default();
        let was_damaged = it.history.borrow().damaged.iter().any(|it| it.replica.key == name);
        if !(it.has_lost_bucket() && is_body(name) && !was_damaged) {
            bail!("the record of damage has {finding}");
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::installation::{Binaries, DATA};
    use crate::plan::Plan;
    use crate::world::World;

    #[test]
    fn missing_file_is_garbage_after_attempted_removal() {
        let folder = tempfile::tempdir().unwrap();
        let mut plan = Plan::draw(1, None);
        plan.shape.has_bucket = false;
        plan.shape.has_standby_bucket = false;
        plan.shape.has_backups = true;
        let [sterna, simulator, kernel, foundationdb_client] = ["unused"; 4].map(Into::into);
        let binaries = Binaries { sterna, simulator, kernel, foundationdb_client };
        World::run(plan.seed, plan.physics.clone(), |world| {
            let it = Installation::create(&world, &plan, &binaries, folder.path());
            let replica = Replica { place: Place::Folder, key: "segments/1".into() };
            // The backup keeps its copy until the daily expiry.
            it.buckets[2].insert(&replica.key, b"sound");
            let at = Duration::from_secs(10);
            let damage = DamagedObject { replica, original: b"sound".into(), damaged: None, at, ended: None };
            for (name, seconds, expected) in
                [(2, 11, None), (1, 9, None), (1, 11, Some("deleted as garbage"))]
            {
                let path = format!("{DATA}/bodies/segments/{name}");
                world.machine(it.nodes[0].machine).missed_removals.insert(path, Duration::from_secs(seconds));
                assert_eq!(outcome(&it, &damage), expected, "segment {name} at {seconds} s");
            }
            async {}
        });
    }
}
