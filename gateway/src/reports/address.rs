//! The address at which this system receives reports, and from which it sends its own.

use crate::smtp::codec::ReversePath;

/// Local part of the address for reports, which every domain with mailboxes here has.
pub const ADDRESS: &str = "sterna-reports";

/// Returns whether the local part is that of the address for reports.
pub fn is_report_address(local_part: &str) -> bool {
    local_part.eq_ignore_ascii_case(ADDRESS)
}

/// Returns whether a message with this envelope sender is a report of a system like this one.
pub fn is_report_sender(sender: &ReversePath) -> bool {
    sender.as_ref().is_some_and(|sender| is_report_address(sender.local_part()))
}
