//! The suspensions of a plan that apply while the rest waits for approval. Anybody who can edit accounts can make a
//! plan large, and must not be able to keep a leaver's access open that way.

use sterna_storage_directory::{Link, LinkEdit};

use crate::changes::{Change, Plan};
use crate::plan::{Action, Kind, Step};
use crate::source::Guard;

impl Plan {
    /// Returns a plan that only suspends accounts that the source manages already. It has the new leavers if the
    /// guard allows their number, and the earlier leavers that somebody has enabled again. It leaves out the
    /// accounts with a concern. If the `approved` plan had the same leavers, it has them all.
    pub(crate) fn suspensions(&self, guard: Guard, managed: u64, approved: Option<&str>) -> Self {
        let is_approved = approved.is_some_and(|id| id.ends_with(&self.leavers_id()));
        let is_few = guard.allows(self.leavers().count() as u64, managed);
        let mut changes = Vec::new();
        for change in &self.changes {
            let Some(before) = change.suspended_link() else { continue };
            let address = change.address.to_string();
            let has_concern = self.concerns.iter().any(|concern| concern.value == address);
            let applies = match before.is_active {
                true => is_approved || (is_few && !has_concern),
                false => !has_concern,
            };
            if applies {
                let aliases = before.aliases.clone();
                let link = Link { aliases, given_details: before.given_details, ..change.edit.link.clone() };
                let edit = LinkEdit { enabled: Some(false), ..LinkEdit::new(Some(before.clone()), link) };
                let steps = vec![Step::plain(Action::Suspend, Kind::Account, &address)];
                changes.push(Change { edit, steps, ..change.clone() });
            }
        }
        Self { changes, ..Self::default() }
    }
}
