//! The built-in spam filter: what it learns from users, and its advice on a message
//! (`docs/develop/decisions.md#spam-filter`).
//!
//! Reading order for judging: `sender`, `list_entries`, `lists`, `reputation`, `advice`, `advisor`. For learning:
//! `folder_names`, `folders`, `actions`, `reports`, `example`, `intake`, `mailboxes`, `training`, `imports`,
//! `worker`, `expiry`.

pub(crate) mod actions;
mod advice;
mod advisor;
mod example;
mod expiry;
mod folder_names;
pub(crate) mod folders;
mod imports;
mod intake;
mod list_entries;
mod lists;
mod mailboxes;
pub(crate) mod reports;
mod reputation;
mod sender;
mod training;
mod worker;

pub use actions::{Act, JunkKeywords, UserAction};
pub use advice::{Acquaintance, Advice};
pub use advisor::{Advisor, Consultation, Explanation, Sources};
pub use intake::{Intake, SentMessage};
pub use list_entries::list_entries;
pub(crate) use lists::is_blocked;
pub use mailboxes::{SpamTrainer, sample_size};
pub use reputation::{Level, Standing};
pub(crate) use sender::has_failed_dmarc;
pub use sender::{Forwarders, Sender};
