//! Pairs the folders of the source with the records that earlier passes have left.

use std::collections::{HashMap, HashSet};

use sterna_storage_mail::mailstore::{Follow, FollowedFolder};

use super::folders::Folder;
use crate::source::{SourceFolder, SourceKind, SourceName};
use crate::text;

/// A folder with its records.
pub(super) struct Paired {
    pub(super) folder: Folder,
    /// What the last pass has left, if the folder had the same name and UIDVALIDITY.
    pub(super) before: Option<FollowedFolder>,
    /// What this pass will leave.
    pub(super) record: FollowedFolder,
}

impl Paired {
    /// Returns whether the folder has messages that can be listed.
    pub(super) fn is_listable(&self) -> bool {
        !self.folder.source.name_only && self.folder.source.unreadable.is_none()
    }

    /// Returns the last record if its pass has left nothing to do, and the source numbers its changes.
    pub(super) fn followed_before(&self, follow: Follow) -> Option<&FollowedFolder> {
        let now = self.record.status.modseq?;
        self.before.as_ref().filter(|before| {
            !before.is_vanished
                && before.followed >= Some(follow)
                && before.status.modseq.is_some_and(|then| then <= now)
        })
    }

    /// Returns whether the folder's status shows that nothing is to be done.
    pub(super) fn is_unchanged(&self, follow: Follow) -> bool {
        self.followed_before(follow).is_some_and(|before| before.status == self.record.status)
    }
}

/// Returns the id of each folder's record.
///
/// Two folders of a server can have the same levels and UIDVALIDITY. Their ids then include their exact names, so
/// neither depends on the order of the list. A folder keeps such an id, or it would get the links of the other one.
/// Earlier releases gave the second folder the next number. Such a record shows that the first id is ambiguous.
pub(super) fn folder_ids(source: u64, folders: &[&SourceFolder], records: &[FollowedFolder]) -> Vec<u64> {
    let plain_id = |folder: &SourceFolder| {
        let levels = folder.levels.join("\0");
        text::short_hash(&[
            &source.to_le_bytes(),
            levels.as_bytes(),
            &folder.status.uid_validity.to_le_bytes(),
        ])
    };
    let recorded: HashSet<u64> = records.iter().map(|record| record.id).collect();
    let mut seen = HashSet::new();
    let mut shared = HashSet::new();
    for &folder in folders {
        let id = plain_id(folder);
        let is_second = !folder.name_only && folder.unreadable.is_none() && !seen.insert(id);
        if is_second || recorded.contains(&id.wrapping_add(1)) {
            shared.insert(id);
        }
    }
    let mut ids = Vec::with_capacity(folders.len());
    for &folder in folders {
        let plain = plain_id(folder);
        let name = folder.server_name.as_deref();
        let exact = name.map(|name| text::short_hash(&[&plain.to_le_bytes(), name.as_bytes()]));
        ids.push(exact.filter(|exact| shared.contains(&plain) || recorded.contains(exact)).unwrap_or(plain));
    }
    ids
}

/// Returns the folders with their records, and the records of folders that the source no longer has. `names` are those
/// of all its folders, also of excluded ones.
pub(super) fn pair(
    folders: Vec<Folder>,
    records: Vec<FollowedFolder>,
    source: u64,
    name: &SourceName,
    mut names: HashSet<String>,
) -> (Vec<Paired>, Vec<FollowedFolder>) {
    let SourceName { kind, origin, .. } = *name;
    let sources: Vec<&SourceFolder> = folders.iter().map(|folder| &folder.source).collect();
    let wanted_ids = folder_ids(source, &sources, &records);
    let mut records: HashMap<u64, FollowedFolder> = records.into_iter().map(|one| (one.id, one)).collect();
    let mut ids = HashSet::new();
    let mut paired = Vec::with_capacity(folders.len());
    for (folder, mut id) in folders.into_iter().zip(wanted_ids) {
        let status = folder.source.status;
        let is_listable = !folder.source.name_only && folder.source.unreadable.is_none();
        // Two files or directories can have the same levels too.
        while is_listable && !ids.insert(id) {
            id = id.wrapping_add(1);
        }
        let record = FollowedFolder {
            id,
            name: folder.name(),
            mailbox_name: folder.mailbox.clone(),
            mailbox: None,
            origin,
            is_virtual: folder.is_virtual(),
            is_file: kind.is_file(),
            is_vanished: false,
            status,
            followed: None,
            known: 0,
        };
        let mut before = None;
        if is_listable {
            names.remove(&record.name);
            before = records.remove(&id);
        }
        paired.push(Paired { folder, before, record });
    }
    // Other files, and the other requests of an upload, have other folders.
    let is_vanished = |record: &FollowedFolder| match kind {
        SourceKind::Upload => false,
        SourceKind::Files if record.origin != origin => false,
        _ => !names.contains(&record.name),
    };
    (paired, records.into_values().filter(is_vanished).collect())
}

#[cfg(test)]
mod tests {
    use sterna_storage_mail::mailstore::MailboxName;

    use super::*;

    fn folder(server_name: &str) -> SourceFolder {
        let server_name = Some(server_name.to_owned());
        SourceFolder { levels: vec!["a".to_owned()], server_name, ..SourceFolder::default() }
    }

    #[test]
    fn folders_with_same_levels_keep_own_ids() {
        let [one, other] = ["INBOX.a", "a"].map(folder);
        let plain = folder_ids(1, &[&SourceFolder { server_name: None, ..one.clone() }], &[]);
        assert_eq!(folder_ids(1, &[&one], &[]), plain, "the records of other folders stay valid");

        let ids = folder_ids(1, &[&one, &other], &[]);
        assert!(ids[0] != ids[1] && !ids.contains(&plain[0]), "{ids:?}");
        assert_eq!(folder_ids(1, &[&other, &one], &[]), [ids[1], ids[0]]);

        let record = FollowedFolder {
            id: ids[1],
            name: "a".to_owned(),
            mailbox_name: MailboxName::inbox(),
            mailbox: None,
            origin: 0,
            is_virtual: false,
            is_file: false,
            is_vanished: false,
            status: other.status,
            followed: None,
            known: 0,
        };
        let former = [plain[0], plain[0].wrapping_add(1)].map(|id| FollowedFolder { id, ..record.clone() });
        assert_eq!(folder_ids(1, &[&other], &[record]), [ids[1]], "the first folder is gone");
        assert_eq!(folder_ids(1, &[&other], &former), [ids[1]], "it was gone before the upgrade");
    }
}
