//! Maps storage errors to SMTP replies. Clients get a generic text; the details are only in the log.

use sterna_gateway_net::budget::Exhausted;
use sterna_gateway_smtp::codec::{EnhancedCode as E, Reply};
use sterna_storage_types::Error;

/// Temporary failure; nothing was stored.
pub const TRY_AGAIN: Reply = Reply::new(451, E(4, 3, 0), "Temporary failure, try again");
/// Disk full or server overloaded; nothing was stored.
pub const NO_ROOM: Reply = Reply::new(452, E(4, 3, 1), "Not enough storage now, try again");
/// The reply for a message that no retry can store.
const TOO_LARGE: Reply = Reply::new(552, E(5, 3, 4), "Message too large");
/// The sender's submissions are no longer in the state that it has named; nothing was stored.
pub const SUBMISSIONS_CHANGED: Reply = Reply::new(451, E(4, 3, 0), "The submissions have changed");
/// The recipient is over quota.
pub const MAILBOX_FULL: Reply = Reply::new(452, E(4, 2, 2), "Mailbox full");
/// The recipient does not exist.
pub const NO_SUCH_USER: Reply = Reply::new(550, E(5, 1, 1), "No such user here");

/// Returns the reply for a message or recipient that was not accepted because of `error`.
pub fn reply_for(error: &Error) -> Reply {
    match error {
        Error::OverQuota(_) => MAILBOX_FULL,
        Error::NotFound(_) => NO_SUCH_USER,
        Error::TooLarge(_) => TOO_LARGE,
        Error::Overloaded(_) | Error::DiskFull(_) => NO_ROOM,
        Error::Closed => Reply::new(451, E(4, 3, 2), "Shutting down, try again"),
        _ => TRY_AGAIN,
    }
}

/// Like [`reply_for`], for a message that is to be released later (RFC 4865 §6).
pub fn reply_for_scheduled(error: &Error) -> Reply {
    match error {
        Error::Denied(limit) => Reply::with_text(552, E(5, 7, 16), limit.to_string()),
        error => reply_for(error),
    }
}

/// Returns the reply for a message for which the budget grants no further memory.
pub fn without_memory(error: Exhausted) -> Reply {
    match error {
        Exhausted::Busy => TRY_AGAIN,
        Exhausted::TooLarge => TOO_LARGE,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_disk_and_outage_return_different_codes() {
        let full = Error::from(std::io::Error::from_raw_os_error(28));
        assert_eq!((reply_for(&full).code(), reply_for(&full).enhanced()), (452, Some(E(4, 3, 1))));
        assert_eq!(reply_for(&Error::Unavailable("bucket away".into())).code(), 451);
        assert_eq!(reply_for(&Error::OverQuota("account".into())).enhanced(), Some(E(4, 2, 2)));
        assert!(!reply_for(&Error::Corrupt("x".into())).text().contains('x'), "the reply reveals details");
    }
}
