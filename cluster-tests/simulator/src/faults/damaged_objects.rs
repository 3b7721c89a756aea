//! Damages objects of which an intact copy remains or returns, and files of the caches.

use std::time::Duration;

use rand::seq::IndexedRandom;
use serde_json::Value;

use super::corruption::{FileDamage, FileKind, Mode, choose_file};
use super::strike::Strike;
use crate::installation::{DATA, DamagedObject, Place, Replica, is_body};

const MOST_AT_ONCE: usize = 14;
/// Covers a scrub and an attempt at the repair.
const TIME_WITHOUT_COPY: Duration = Duration::from_secs(40);

impl Strike {
    pub(super) async fn damage_objects(&self) {
        let it = &self.it;
        if self.chance(0.15) {
            return self.damage_every_copy().await;
        }
        let mut uncopied = Vec::new();
        for _ in 0..self.among(1..=MOST_AT_ONCE) {
            let Some((kind, replica)) = self.choose_object() else { break };
            let backup = Replica { place: Place::BACKUP, key: replica.key.clone() };
            let awaits_backup =
                it.shape.has_backups && is_body(&backup.key) && it.read_object(&backup).is_none();
            let mode = Mode::draw(&mut self.random.borrow_mut());
            mode.count(&it.world, kind);
            let damaged = self.damage_object(mode, replica.clone());
            uncopied.extend(damaged.filter(|_| awaits_backup).map(|damaged| (backup, damaged)));
        }
        self.damage_cache();
        if !uncopied.is_empty() && self.chance(0.5) {
            self.back_up_damage(&uncopied).await;
        }
    }

    /// Damages each copy of an object with bodies in its own way. Later the operator puts them back from elsewhere.
    async fn damage_every_copy(&self) {
        let it = &self.it;
        let mut all = it.objects_in(it.places()[0]);
        all.retain(|object| {
            let was_damaged = it.history.borrow().damaged.iter().any(|it| it.replica.key == object.key);
            is_body(&object.key) && self.kind_of(object).is_some() && !was_damaged
        });
        let backup_of = |object: &Replica| Replica { place: Place::BACKUP, key: object.key.clone() };
        // Those that a backup has yet to copy are few.
        if self.chance(0.5) {
            all.retain(|object| it.read_object(&backup_of(object)).is_none());
        }
        let Some(original) = all.choose(&mut *self.random.borrow_mut()) else { return };
        let sound = it.read_object(original);
        let mut copies = [vec![original.clone()], it.other_replicas(original)].concat();
        copies.retain(|copy| it.read_object(copy) == sound);
        it.world.count("phase: every copy of an object damaged");
        let damage = |copy: &Replica| {
            // After a deletion, nothing would show whether the object has become garbage.
            self.damage_object(self.one_of(&[Mode::Flip, Mode::Zero, Mode::Truncate]), copy.clone())
        };
        let left: Vec<_> = copies.iter().map(damage).collect();
        let backup = backup_of(original);
        if let Some(damaged) = left[0].clone().filter(|_| it.shape.has_backups && !copies.contains(&backup)) {
            self.back_up_damage(&[(backup, damaged)]).await;
        }
        self.wait(TIME_WITHOUT_COPY).await;
        let found = it.read_object(original);
        // A standby may replace its copy with a longer damaged one. The roles show a switch before the places do.
        let has_switched = it.shape.has_standby_bucket
            && it.region(it.primary_region.get()).iter().any(|node| !node.is_primary.get());
        let is_original = original.place == it.places()[0] && !has_switched;
        if is_original && ![&None, &left[0], &sound].contains(&&found) {
            it.world.fail("I14: a repair writes a damaged copy", &original.key, it.describe(original));
        }
        self.tell(format!("the operator puts {} back", original.key));
        for (copy, damaged) in copies.iter().zip(left) {
            if it.read_object(copy) == damaged {
                it.overwrite_object(copy, sound.as_deref());
            }
        }
    }

    /// Returns the kind of an object, or `None` for a marker or an unfinished file.
    fn kind_of(&self, Replica { place, key }: &Replica) -> Option<&'static str> {
        let (folder, _) = key.split_once('/').filter(|_| !key.contains(['#', '.']))?;
        let is_original = *place == self.it.places()[0];
        Some(match (folder, *place) {
            ("segments" | "bodies", Place::BACKUP) => "backup's object",
            ("backups" | "points", Place::BACKUP) => "backup's manifest",
            ("metadata", Place::BACKUP) => "backup's layer or list",
            ("spare", Place::BACKUP) if !key.contains("losses") && !key.contains("accounts") => {
                "backup's spare"
            }
            ("segments" | "bodies", Place::Folder) => FileKind::Object.name(),
            ("segments" | "bodies", _) if !is_original => "standby's copy",
            ("segments", _) => "segment",
            ("bodies", _) => "long body",
            ("keys", _) if is_original => "domain's key",
            _ => return None,
        })
    }

    /// Chooses a kind, and then a sound object of that kind which has another intact copy.
    fn choose_object(&self) -> Option<(&'static str, Replica)> {
        let it = &self.it;
        let all = it.places().into_iter().flat_map(|place| it.objects_in(place));
        let mut all: Vec<_> = all.filter_map(|replica| Some((self.kind_of(&replica)?, replica))).collect();
        while !all.is_empty() {
            let mut kinds: Vec<_> = all.iter().map(|(kind, _)| *kind).collect();
            kinds.sort_unstable();
            kinds.dedup();
            let kind = self.one_of(&kinds);
            let of_kind: Vec<_> = (0..all.len()).filter(|index| all[*index].0 == kind).collect();
            let chosen = all.swap_remove(self.one_of(&of_kind));
            if self.is_dispensable(&chosen.1) {
                return Some(chosen);
            }
        }
        None
    }

    fn is_dispensable(&self, replica: &Replica) -> bool {
        let it = &self.it;
        let Some(content) = it.read_object(replica).filter(|content| content.iter().any(|it| *it != 0))
        else {
            return false;
        };
        let is_wrong = |it: &DamagedObject| {
            it.damaged.as_ref() == Some(&content) || it.replica == *replica && it.ended.is_none()
        };
        // The metadata has the other copy of a key.
        let has_copy = replica.key.starts_with("keys/")
            || it
                .other_replicas(replica)
                .iter()
                .any(|other| it.read_object(other).as_ref() == Some(&content));
        has_copy && !it.history.borrow().damaged.iter().any(is_wrong)
    }

    /// Returns what is left of the object.
    fn damage_object(&self, mode: Mode, replica: Replica) -> Option<Vec<u8>> {
        let it = &self.it;
        let original = it.read_object(&replica)?;
        let (damaged, offset) = mode.apply(&original, &mut self.random.borrow_mut());
        self.tell(format!("{mode:?} at {offset} of {}: {}", original.len(), it.describe(&replica)));
        it.overwrite_object(&replica, damaged.as_deref());
        let at = it.world.now();
        let record = DamagedObject { replica, original, damaged: damaged.clone(), at, ended: None };
        it.history.borrow_mut().damaged.push(record);
        damaged
    }

    /// A cache may lose any file at any time, so nothing has to repair these.
    fn damage_cache(&self) {
        let node = self.node();
        let random = &mut self.random.borrow_mut();
        let data = self.it.world.machine(node.machine).folder.join(DATA);
        let Some(path) = choose_file(&data, &[FileKind::Cache], |path| path.starts_with("cache"), random)
        else {
            return;
        };
        self.it.world.flush(node.machine);
        let damage =
            FileDamage::inflict(&data, &path, Mode::draw(random), random).expect("a machine's own file");
        self.tell(format!("{:?}: {} of {}", damage.mode, path.display(), node.name));
        damage.mode.count(&self.it.world, FileKind::Cache.name());
    }

    /// Makes a backup before a scrub has found the damage. A backup that copies it must be listed as incomplete.
    async fn back_up_damage(&self, uncopied: &[(Replica, Vec<u8>)]) {
        let it = &self.it;
        let node = self.console();
        let list = async || {
            Some(it.call(node, "GET /backups", Value::Null).await.ok()?["items"].as_array()?.clone())
        };
        let Some(before) = list().await else { return };
        let Ok(backup) = it.call(node, "POST /backups", Value::Null).await else { return };
        let is_copied =
            |(copy, damaged): &&(Replica, Vec<u8>)| it.read_object(copy).as_ref() == Some(damaged);
        let Some((copy, _)) = uncopied.iter().find(is_copied) else { return };
        it.world.count("phase: backup of a damaged object");
        // An automatic backup may have copied it just before.
        let Some(mut new) = list().await else { return };
        new.retain(|new| before.iter().all(|old| old["at"] != new["at"]));
        if new.iter().chain([&backup]).all(|it| it["missing_objects"] == 0) {
            it.world.fail("I14: a backup with a damaged copy counts as good", &copy.key, it.describe(copy));
        }
    }
}
