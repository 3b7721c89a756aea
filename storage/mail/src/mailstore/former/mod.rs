//! The mail store's part in the merge of a former primary region (`docs/develop/decisions/0022`). An argument
//! `former` is the mail store of that region, which is only read.
//!
//! Reading order: `read` (all copies that a store retains), `origin` (which copies are new), `add` (stores them),
//! `withheld` (recalls and quarantine), `left` (what is not merged).

pub(in crate::mailstore) mod add;
pub(in crate::mailstore) mod left;
pub(in crate::mailstore) mod origin;
pub(in crate::mailstore) mod read;
pub(in crate::mailstore) mod withheld;
