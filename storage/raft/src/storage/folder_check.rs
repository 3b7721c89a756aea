//! Checks that the hard state, the log and the tree of a group belong together, before a file is deleted.

use std::io::ErrorKind;

use bytes::Bytes;
use openraft::EntryPayload;
use sterna_storage_kv::damage;
use sterna_storage_kv::lsm::stored_tree::StoredTree;
use sterna_storage_kv::wal::{self, Entry, Log};
use sterna_storage_types::{Error, Result};

use super::hard_state::{self, HardState, HardStateFile};
use super::last_vote::LastVote;
use super::log_store::LogStore;
use super::trees::TreeOpener;
use crate::type_config::{decode_payload, wal_index};

/// Opens the log of a folder that passes all checks. Otherwise fails with `Corrupt`.
pub(crate) fn open_log(trees: &TreeOpener, log: wal::Config) -> Result<LogStore> {
    let anchor = HardStateFile::open(&*log.files, &trees.folder, &log.folder, log.on_fatal.clone())?;
    let path = hard_state::path(&trees.folder);
    let last_vote = LastVote::new(log.files.clone(), &trees.folder);
    let anchor = anchor.checked_against(last_vote).map_err(|error| damage::within(&path, error))?;
    let held = anchor.held().clone();
    if held.change > 0 && log.files.list(&log.folder).is_err_and(|error| error.kind() == ErrorKind::NotFound)
    {
        return Err(damage::refusal(&log.folder, "the folder is missing"));
    }
    let tree = StoredTree::read(&trees.path(held.tree))?;
    LogStore::open(anchor, log, &|log| {
        check(&held, log, &tree).map_err(|error| damage::or_outdated(&path, error))
    })
}

fn check(held: &HardState, log: &Log, tree: &StoredTree) -> Result<()> {
    // A vote is saved before the entries of its term.
    if held.vote.map_or(0, |vote| vote.leader_id.term) < log.last_term() {
        return Err(Error::Corrupt("the log has entries of a later term than the vote".into()));
    }
    let [purged, received] = [held.purged, held.received].map(|id| id.map_or(0, |id| wal_index(&id)));
    if tree.applied < purged.max(received) {
        return Err(tree.or_outdated(Error::Corrupt("purged entries are not in the tree".into())));
    }
    if held.received.is_none() {
        log.check_reaches(purged + 1)?;
    } else if tree.applied == received && log.last_index() < received {
        // The log is still to be reset, so that it continues after the snapshot.
        return Ok(());
    }
    tree.check_log(log, batch_of)
}

fn batch_of(entry: Entry) -> Result<Option<Bytes>> {
    let EntryPayload::Normal(proposal) = decode_payload(entry.payload)? else { return Ok(None) };
    let (term, batch) = proposal.parts()?;
    Ok((term == entry.term).then_some(batch))
}
