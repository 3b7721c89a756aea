//! The mail store's part in the merge of a former primary region (`docs/develop/decisions.md#merge`). An argument
//! `former` is the mail store of that region or its database, which is only read.
//!
//! Reading order for new mail: `read` (all copies that a store retains), `origin` (which copies are new), `target` (their
//! mailbox), `add` (stores them), `twin` (mail that both regions have delivered), `withheld` (recalls and quarantine).
//! For what both regions had: `reduced_acls`, `copied_acls`, `folders`, `settings`, `identities`, then
//! `older_copies` (a message in one region), `decide` (what becomes of it), `older` (all of an account), `own_seen`.

pub(in crate::mailstore) mod add;
pub(in crate::mailstore) mod copied_acls;
mod decide;
pub(in crate::mailstore) mod folders;
mod identities;
pub(in crate::mailstore) mod older;
mod older_copies;
pub(in crate::mailstore) mod origin;
mod own_seen;
pub(in crate::mailstore) mod read;
pub(in crate::mailstore) mod reduced_acls;
pub(in crate::mailstore) mod settings;
mod target;
pub(in crate::mailstore) mod twin;
pub(in crate::mailstore) mod withheld;
