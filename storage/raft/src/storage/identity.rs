//! Identity of a group's folder: group, node and incarnation. The incarnation is a random number, drawn when
//! the folder is created. If a node restarts with an empty folder under its old id, the new folder has a
//! different incarnation. The group then rejects the node's votes, because the node may have cast votes that
//! were recorded only in the lost folder. A folder that replaces an old copy (an outdated folder of the same
//! node) gets a higher incarnation than that copy, so that all members know which of the two is newer.

use std::path::Path;

use sterna_storage_kv::damage;
use sterna_storage_types::{Error, Result};

use super::small_file::{self, IDENTITY};
use crate::codec::wire::wire_fields;
use crate::transport::NodeId;

/// Content of the identity file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ReplicaIdentity {
    pub(crate) group: String,
    pub(crate) node: u64,
    pub(crate) incarnation: u64,
}

wire_fields!(ReplicaIdentity { group, node, incarnation });

/// Number of incarnations that belong to one generation of a node's data. A new folder gets a random one,
/// because two machines may hold the same old copy and both replace it. The two new folders must then get
/// different incarnations.
const SUCCESSOR_STEP: u64 = 1 << 20;
/// A folder counts as the replacement of another one if its incarnation is higher by at most this amount. All
/// releases must agree on it.
const SUCCESSORS: u64 = 1 << 48;
/// The remainder of an incarnation by this number can stand for a generation. At one generation a minute, the
/// remainders repeat after 127 years. The first such incarnation can be higher by this much, and so can the
/// first after the count has begun again in a new bucket. [`SUCCESSORS`] leaves room for several of them.
const GENERATION_CYCLE: u64 = SUCCESSORS / 4;

impl ReplicaIdentity {
    /// Returns the identity of the folder that replaces this one.
    pub(crate) fn successor(self) -> Self {
        let step = rand::random_range(1..=SUCCESSOR_STEP);
        Self { incarnation: self.incarnation.wrapping_add(step).max(1), ..self }
    }

    /// Returns the identity of the folder that replaces this old copy when the node has reached `generation`.
    ///
    /// The copy does not know the folders that have replaced its original since, but the group accepts only a
    /// higher incarnation than theirs. So the incarnation follows the generation, which rises after each
    /// replacement.
    pub(crate) fn successor_at(self, generation: u64) -> Self {
        let distance = generation.wrapping_mul(SUCCESSOR_STEP).wrapping_sub(self.incarnation);
        Self { incarnation: self.incarnation.wrapping_add(distance % GENERATION_CYCLE), ..self }.successor()
    }

    /// Writes the identity to a new folder.
    pub(crate) fn save(&self, path: &Path) -> Result<()> {
        small_file::write(path, IDENTITY, self)
    }

    /// Reads a folder's identity. Returns `None` if the folder has none or does not exist.
    pub(crate) fn load(path: &Path) -> Result<Option<Self>> {
        small_file::read(path, IDENTITY)
    }
}

/// Compares the incarnations of two folders of the same node. Returns whether the folder with `incarnation`
/// has replaced the folder with `old`.
pub(crate) fn has_replaced(old: u64, incarnation: u64) -> bool {
    // Incarnation 0 means that there is no folder.
    old != 0 && (1..=SUCCESSORS).contains(&incarnation.wrapping_sub(old))
}

/// Reads the folder's identity, or creates it in a new folder. Fails with `Invalid` if the folder belongs to
/// another group or node. Fails with `Corrupt` if the identity file is damaged, or if it is missing although
/// the folder has data.
pub(crate) fn open(path: &Path, group: &str, node: NodeId) -> Result<ReplicaIdentity> {
    let identity = match ReplicaIdentity::load(path)? {
        Some(identity) => identity,
        None => make(path, group, node)?,
    };
    if identity.group != group || identity.node != node.0 {
        let text = format!(
            "{} belongs to node {} of group {}, not to node {node} of group {group}",
            path.display(),
            identity.node,
            identity.group
        );
        return Err(Error::Invalid(text.into()));
    }
    Ok(identity)
}

fn make(path: &Path, group: &str, node: NodeId) -> Result<ReplicaIdentity> {
    if path.join("log").exists() || path.join("anchor").exists() {
        return Err(damage::refusal(&path.join(IDENTITY), "the file is missing, but the folder has data"));
    }
    // Avoid incarnation 0, which means that there is no folder.
    let incarnation = rand::random::<u64>().max(1);
    let identity = ReplicaIdentity { group: group.to_owned(), node: node.0, incarnation };
    identity.save(path)?;
    Ok(identity)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn group_folder_accepts_only_its_node() {
        let folder = tempfile::tempdir().expect("a folder");
        let first = open(folder.path(), "mail", NodeId(3)).expect("opens");
        assert_eq!(open(folder.path(), "mail", NodeId(3)).expect("opens"), first);
        assert!(matches!(open(folder.path(), "mail", NodeId(4)), Err(Error::Invalid(_))));
        assert!(matches!(open(folder.path(), "config", NodeId(3)), Err(Error::Invalid(_))));
        let other = tempfile::tempdir().expect("a folder");
        assert_ne!(open(other.path(), "mail", NodeId(3)).expect("opens").incarnation, first.incarnation);
        fs::create_dir(other.path().join("log")).expect("makes");
        fs::remove_file(other.path().join(IDENTITY)).expect("removes");
        assert!(matches!(open(other.path(), "mail", NodeId(3)), Err(Error::Corrupt(_))));
        fs::write(folder.path().join(IDENTITY), b"12345").expect("writes");
        assert!(matches!(open(folder.path(), "mail", NodeId(3)), Err(Error::Corrupt(_))));
    }

    #[test]
    fn only_recent_successors_replace_a_folder() {
        for incarnation in [1, 77, u64::MAX] {
            let old = ReplicaIdentity { group: "mail".into(), node: 3, incarnation };
            let next = old.clone().successor();
            assert!(has_replaced(incarnation, next.incarnation) && next.incarnation != 0);
            assert!(has_replaced(incarnation, next.clone().successor().incarnation));
            assert!(!has_replaced(next.incarnation, incarnation) && !has_replaced(incarnation, incarnation));
        }
        assert!(!has_replaced(0, 1));
    }

    #[test]
    fn later_generation_replaces_successors_of_any_copy() {
        for incarnation in [1, 0x7c65_61bd_7f8f_8d93, u64::MAX] {
            let first = ReplicaIdentity { group: "mail".into(), node: 3, incarnation };
            let rebuilt_by_1_0 =
                ReplicaIdentity { incarnation: incarnation.wrapping_add(1 << 32), ..first.clone() };
            let mut folders = vec![first.clone(), rebuilt_by_1_0];
            for (copy, generation) in [(0, 500_000), (1, 500_002), (2, 500_004), (0, 3_000_000)] {
                let next = folders[copy].clone().successor_at(generation);
                assert!(folders.iter().all(|folder| has_replaced(folder.incarnation, next.incarnation)));
                folders.extend([next.clone(), next.successor()]);
            }
            // The count begins again in a new bucket.
            let next = folders.last().expect("a folder").clone().successor_at(3);
            assert!(folders.iter().all(|folder| has_replaced(folder.incarnation, next.incarnation)));
        }
    }
}
