//! The payload of a task in the outbox.

use serde::{Deserialize, Serialize};
use sterna_gateway_calendar::itip::Dispatch;
use sterna_storage_directory::{Account, Tenure};
use sterna_storage_kv::record::Record;
use sterna_storage_types::AccountId;

/// The messages of one write, and the user that has made it.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Task {
    dispatch: Dispatch,
    actor: AccountId,
    tenure: Tenure,
}

impl Record for Task {
    const VERSION: u8 = 1;
}

impl Task {
    pub(crate) fn new(dispatch: Dispatch, actor: &Account) -> Self {
        Self { dispatch, actor: actor.id, tenure: Tenure::of(actor) }
    }
}
