//! The response of `/queryChanges` for all data types (RFC 8620 §5.6).

use serde_json::{Value, json};
use sterna_storage_types::AccountId;

use super::error::{MethodError, MethodResult};
use super::error_type::ErrorType;
use super::ids;

/// How the results of a query differ between two states.
pub(crate) struct QueryChanges {
    pub(crate) old_state: String,
    pub(crate) new_state: String,
    pub(crate) removed: Vec<String>,
    /// Objects with `id` and `index`.
    pub(crate) added: Vec<Value>,
    /// Number of results; `None` if the client has not asked for it.
    pub(crate) total: Option<usize>,
}

impl QueryChanges {
    /// Returns the response. Fails with `tooManyChanges` if there are more than `max_changes` changes.
    pub(crate) fn response(self, account: AccountId, max_changes: Option<usize>) -> MethodResult {
        if max_changes.is_some_and(|most| self.removed.len() + self.added.len() > most) {
            return Err(MethodError::new(ErrorType::TooManyChanges));
        }
        let mut response = json!({
            "accountId": ids::account(account),
            "oldQueryState": self.old_state,
            "newQueryState": self.new_state,
        });
        (response["removed"], response["added"]) = (self.removed.into(), self.added.into());
        if let Some(total) = self.total {
            response["total"] = total.into();
        }
        Ok(response)
    }
}
