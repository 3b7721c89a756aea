//! The state of a queued message's delivery through address groups. It is stored as part of the envelope.

use serde::{Deserialize, Serialize};
use sterna_gateway_smtp::codec::SmtpAddress;
use sterna_storage_directory::MemberCursor;
use sterna_storage_types::Address;

/// Progress of a message through address groups.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupDelivery {
    /// For each recipient that is a group: the recipient's position in the envelope, and the last member for
    /// which the message has been queued.
    pub progress: Vec<(u32, MemberCursor)>,
    /// Groups that have already distributed the message. This prevents duplicates if groups contain each
    /// other.
    pub passed: Vec<Address>,
    /// The member-specific parts of each recipient's copy, indexed by the recipient's position. The list is
    /// empty unless a mailing list has distributed the message.
    pub copies: Vec<ListCopy>,
}

/// The parts of a mailing list message that are specific to one member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListCopy {
    /// The reverse-path of the copy. It identifies the member.
    pub return_path: SmtpAddress,
    /// Header fields, each with its CRLF.
    pub header: String,
}
