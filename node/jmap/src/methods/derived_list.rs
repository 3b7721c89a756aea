//! States and changes of lists that derive from the directory, which has no log for them. A state is a hash of the
//! list. The mail store remembers the lists whose states clients have got, so that any node can compare them.

use data_encoding::HEXLOWER;
use serde::Serialize;
use serde_json::Value;
use sterna_storage_mail::mailstore::{ListState, ObjectList};

use super::list_query::ChangedIds;
use crate::objects::ChangesArguments;
use crate::protocol::error::{MethodError, MethodResult};
use crate::protocol::error_type::ErrorType;
use crate::request::Request;

/// A kind of list.
#[derive(Clone, Copy)]
pub(super) struct DerivedList {
    pub(super) list: ObjectList,
    /// First letter of the ids of its objects.
    pub(super) letter: char,
}

/// Returns a short hash.
pub(super) fn hash_of(octets: &[u8]) -> [u8; 8] {
    *blake3::hash(octets).as_bytes().first_chunk().expect("the hash has 32 octets")
}

/// Returns the hash of an object's properties.
pub(super) fn content_hash(content: &impl Serialize) -> [u8; 8] {
    hash_of(&serde_json::to_vec(content).unwrap_or_default())
}

/// Returns the state string of a list.
pub(super) fn state_of(state: &ListState) -> String {
    let octets: Vec<u8> = state.iter().flat_map(|(id, hash)| [*id, *hash]).flatten().collect();
    HEXLOWER.encode(&hash_of(&octets))
}

impl DerivedList {
    /// Writes the id of an object.
    pub(super) fn id(self, id: [u8; 8]) -> String {
        format!("{}{}", self.letter, HEXLOWER.encode(&id))
    }

    /// Reads the result of [`Self::id`].
    pub(super) fn parse_id(self, text: &str) -> Option<[u8; 8]> {
        let digits = text.strip_prefix(self.letter).filter(|digits| digits.len() == 16)?;
        HEXLOWER.decode(digits.as_bytes()).ok()?.try_into().ok()
    }

    /// Returns the state string for a client, and remembers the list. If that fails, the client later gets
    /// `cannotCalculateChanges`.
    pub(super) async fn publish(self, request: &Request<'_>, state: &ListState) -> String {
        if !state.is_empty()
            && let Err(error) = request.store().remember_state(request.id(), self.list, state).await
        {
            // Meaning: a client may have to load a list again.
            // Remedy: see the lines on storage.
            tracing::warn!(%error, account = %request.id(), "cannot remember a JMAP state");
        }
        state_of(state)
    }

    /// Returns the list that had this state string.
    async fn recall(
        self,
        request: &Request<'_>,
        since: &str,
        current: &ListState,
    ) -> MethodResult<ListState> {
        let mut known = request.store().known_states(request.id(), self.list).await?;
        known.extend([current.clone(), ListState::new()]);
        let found = known.into_iter().find(|state| state_of(state) == since);
        found.ok_or_else(|| MethodError::new(ErrorType::CannotCalculateChanges))
    }

    /// Returns all changes since a state.
    pub(super) async fn changed_since(
        self,
        request: &Request<'_>,
        since: &str,
        current: &ListState,
    ) -> MethodResult<ChangedIds> {
        Ok(self.advance(&mut self.recall(request, since, current).await?, current, usize::MAX))
    }

    /// Returns the response to `/changes`.
    pub(super) async fn changes(
        self,
        request: &Request<'_>,
        arguments: ChangesArguments,
        current: &ListState,
    ) -> MethodResult<Value> {
        let mut state = self.recall(request, &arguments.since_state, current).await?;
        let changed = self.advance(&mut state, current, arguments.most);
        let new = self.publish(request, &state).await;
        Ok(changed.response(request.id(), &arguments.since_state, &new, state != *current))
    }

    /// Applies at most `most` of the differences to `state`, and returns them.
    fn advance(self, state: &mut ListState, current: &ListState, most: usize) -> ChangedIds {
        let gone = state.keys().filter(|id| !current.contains_key(*id));
        let different = current.iter().filter(|(id, hash)| state.get(*id) != Some(*hash)).map(|(id, _)| id);
        let ids: Vec<[u8; 8]> = gone.chain(different).take(most).copied().collect();
        let mut changed = ChangedIds::default();
        for id in ids {
            let kind = match current.get(&id).map(|hash| state.insert(id, *hash)) {
                Some(None) => &mut changed.created,
                Some(Some(_)) => &mut changed.updated,
                None => {
                    state.remove(&id);
                    &mut changed.destroyed
                }
            };
            kind.push(self.id(id));
        }
        changed
    }
}
