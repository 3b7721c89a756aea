//! The address at which this system receives DMARC and TLS reports, and from which it sends its own reports.

use sterna_gateway_smtp::codec::ReversePath;

/// Local part of the report address. This address exists in every domain that has its mailboxes on this
/// system.
pub const ADDRESS: &str = "sterna-reports";

/// Returns whether `local_part` is the local part of the report address.
pub fn is_report_address(local_part: &str) -> bool {
    local_part.eq_ignore_ascii_case(ADDRESS)
}

/// Returns whether this envelope sender is a report address, which means that the message is a report from a
/// Sterna installation.
pub fn is_report_sender(sender: &ReversePath) -> bool {
    sender.as_ref().is_some_and(|sender| is_report_address(sender.local_part()))
}
