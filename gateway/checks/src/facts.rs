//! The facts from which the verdict on a message is derived.

use std::net::IpAddr;

use super::blocklist::Listing;
use super::dmarc::DmarcOutcome;
use super::signatures::{ArcChain, DkimSignature};
use super::spf::SpfResult;
use crate::filters::Scan;

/// Facts about a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Facts {
    /// The client's address.
    pub client: IpAddr,
    /// The client's name from reverse DNS.
    pub reverse_name: ReverseName,
    /// The SPF result for the sender's domain, or for the HELO name if the sender is empty.
    pub spf: SpfFact,
    /// The DKIM signatures, topmost first.
    pub dkim: Vec<DkimSignature>,
    /// DNS block lists on which the client's address is listed.
    pub listings: Vec<Listing>,
    /// DNS allow lists on which the client's address is listed.
    pub allowances: Vec<Listing>,
    /// Results of the filters.
    pub scans: Vec<Scan>,
    /// The ARC chain.
    pub arc: ArcChain,
    /// The DMARC result for the domain in From. If From contains several domains, this is the worst of their
    /// results.
    pub dmarc: DmarcOutcome,
    /// Number of domains in From; a well-formed message has one.
    pub author_domains: usize,
    /// Whether the domain in From belongs to this system.
    pub is_own_domain: bool,
    /// Whether the domain of the envelope sender or of an author does not exist, or accepts no mail (RFC 7505).
    pub has_unknown_sender: bool,
    /// Whether the field in which a gateway names the client cannot be read. The client may be on any block list.
    pub has_hidden_client: bool,
    /// What the recipients have in common.
    pub addressees: Addressees,
}

/// What the recipients of a message have in common.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Addressees {
    /// All recipients are `postmaster` or `abuse`. These addresses must stay reachable (RFC 5321 §4.5.1).
    Roles,
    /// Every recipient is a forwarding address without a mailbox, and none is `postmaster` or `abuse`.
    WithoutMailbox,
    /// Any other set of recipients.
    Other,
}

/// Result of SPF, with the domain that was checked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SpfFact {
    /// The result.
    pub result: SpfResult,
    /// The domain that SPF checked.
    pub domain: String,
    /// Whether `domain` is the HELO name rather than the sender's domain.
    pub is_helo: bool,
}

/// Result of the reverse DNS lookup of an IP address (RFC 8601 §2.7.3).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReverseName {
    /// The PTR name, which resolves back to the address.
    Confirmed(String),
    /// There are PTR names, but none resolves back to the address.
    Mismatch,
    /// The address has no PTR name.
    Missing,
    /// A lookup failed.
    TempError,
}
