//! The built-in spam filter: what it learns from users, and its advice on a message
//! (`docs/develop/decisions/0033`).
//!
//! Reading order for judging: `sender`, `lists`, `reputation`, `advice`, `advisor`. For learning: `example`,
//! `intake`, `mailboxes`, `training`, `worker`.

mod advice;
mod advisor;
mod example;
mod intake;
mod lists;
mod mailboxes;
mod reputation;
mod sender;
mod training;
mod worker;

pub use advice::{Acquaintance, Advice};
pub use advisor::{Advisor, Consultation, Explanation, Sources};
pub(crate) use intake::is_moved_as_junk;
pub use intake::{Intake, SentMessage};
pub use lists::list_entry;
pub use mailboxes::{SpamTrainer, sample_size};
pub use reputation::{Level, Standing};
pub use sender::Sender;
