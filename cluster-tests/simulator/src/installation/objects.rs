//! The places that have copies of objects, and the record of the copies that faults have damaged.

use std::fs;
use std::time::Duration;

use super::machines::{DATA, Installation};
use crate::world::files_below;

const SPARE: &str = "spare/";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Place {
    /// The folder `bodies` of a single server.
    Folder,
    /// An index of [`Installation::buckets`].
    Bucket(usize),
}

impl Place {
    pub(crate) const BACKUP: Self = Self::Bucket(2);
}

/// One copy of an object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Replica {
    pub(crate) place: Place,
    pub(crate) key: String,
}

#[derive(Debug, Clone)]
pub(crate) struct DamagedObject {
    pub(crate) replica: Replica,
    pub(crate) original: Vec<u8>,
    /// `None` after a deletion.
    pub(crate) damaged: Option<Vec<u8>>,
    pub(crate) at: Duration,
    /// When the auditor has seen it repaired or deleted.
    pub(crate) ended: Option<Duration>,
}

/// Returns whether an object has message bodies. All copies of such an object are equal, and never change.
pub(crate) fn is_body(key: &str) -> bool {
    key.starts_with("segments/") || key.starts_with("bodies/")
}

impl Installation {
    /// Returns the places in use. The first has the originals.
    pub(crate) fn places(&self) -> Vec<Place> {
        let shape = &self.shape;
        let primary = if shape.has_standby_bucket { self.primary_region.get() } else { 0 };
        let own = if shape.has_bucket { Place::Bucket(primary) } else { Place::Folder };
        let standby = shape.has_standby_bucket.then_some(Place::Bucket(1 - primary));
        [Some(own), standby, shape.has_backups.then_some(Place::BACKUP)].into_iter().flatten().collect()
    }

    fn bodies_folder(&self) -> std::path::PathBuf {
        self.world.machine(self.nodes[0].machine).folder.join(DATA).join("bodies")
    }

    pub(crate) fn describe(&self, Replica { place, key }: &Replica) -> String {
        match place {
            Place::Folder => format!("{key} in the folder"),
            Place::Bucket(index) => format!("{key} in {}", self.world.name(self.buckets[*index].machine)),
        }
    }

    pub(crate) fn objects_in(&self, place: Place) -> Vec<Replica> {
        let keys = match place {
            Place::Bucket(index) => self.buckets[index].keys(),
            Place::Folder => {
                let folder = self.bodies_folder();
                let files = files_below(&folder).unwrap_or_default();
                files
                    .iter()
                    .filter_map(|path| Some(path.strip_prefix(&folder).ok()?.to_str()?.into()))
                    .collect()
            }
        };
        keys.into_iter().map(|key| Replica { place, key }).collect()
    }

    pub(crate) fn read_object(&self, Replica { place, key }: &Replica) -> Option<Vec<u8>> {
        match place {
            Place::Bucket(index) => self.buckets[*index].content(key),
            Place::Folder => fs::read(self.bodies_folder().join(key)).ok(),
        }
    }

    /// Returns whether a node has tried to delete an object that is missing since a time.
    pub(crate) fn was_asked_to_delete(&self, Replica { place, key }: &Replica, since: Duration) -> bool {
        let Place::Bucket(index) = place else {
            let machine = self.world.machine(self.nodes[0].machine);
            return machine
                .missed_removals
                .get(&format!("{DATA}/bodies/{key}"))
                .is_some_and(|at| *at >= since);
        };
        self.buckets[*index].was_asked_to_delete(key, since)
    }

    /// Changes or deletes an object without a request.
    pub(crate) fn overwrite_object(&self, Replica { place, key }: &Replica, content: Option<&[u8]>) {
        let Place::Bucket(index) = place else {
            let path = self.path(&self.nodes[0], DATA).join("bodies").join(key);
            let written = content.map_or_else(|| fs::remove_file(&path), |content| fs::write(&path, content));
            return written.expect("a machine's own file");
        };
        self.buckets[*index].overwrite(key, content);
    }

    /// Returns where the other copies of an object may be: in the other places, or under the name of a backup's spare.
    pub(crate) fn other_replicas(&self, Replica { place, key }: &Replica) -> Vec<Replica> {
        if is_body(key) {
            let others = self.places().into_iter().filter(|other| other != place);
            return others.map(|place| Replica { place, key: key.clone() }).collect();
        }
        let key = key.strip_prefix(SPARE).map_or_else(|| format!("{SPARE}{key}"), str::to_owned);
        vec![Replica { place: *place, key }]
    }

    /// Returns whether the original of an object with bodies was damaged at any moment since a time.
    pub(crate) fn had_damaged_original(&self, since: Duration) -> bool {
        let originals = self.places()[0];
        self.history.borrow().had_damaged_object(since, |damage| damage.replica.place == originals)
    }

    /// The same for the object that has this id of a body in its footer. A standby's copy counts too, because a switch
    /// makes it the original before [`Self::places`] shows that.
    pub(crate) fn had_damaged_body(&self, id: [u8; 16], since: Duration) -> bool {
        self.history.borrow().had_damaged_object(since, |damage| {
            damage.replica.place != Place::BACKUP && damage.original.windows(id.len()).any(|it| it == id)
        })
    }

    /// Returns whether each damaged object with bodies keeps an intact copy if the place of the originals is destroyed.
    pub(crate) fn can_lose_originals(&self) -> bool {
        let history = self.history.borrow();
        let mut open = history.damaged.iter().filter(|it| it.ended.is_none() && is_body(&it.replica.key));
        open.all(|DamagedObject { replica, original, .. }| {
            let copy = |place| self.read_object(&Replica { place, key: replica.key.clone() });
            self.places().into_iter().skip(1).any(|place| copy(place).as_ref() == Some(original))
        })
    }
}
