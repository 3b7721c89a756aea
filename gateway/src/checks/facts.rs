//! What is known about a message when its verdict is decided.

use std::net::IpAddr;

use super::blocklist::Listing;
use super::dmarc::DmarcOutcome;
use super::signatures::{ArcChain, DkimSignature};
use super::spf::SpfResult;
use crate::filters::Scan;

/// Facts about a message from another server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Facts {
    /// The client's address.
    pub client: IpAddr,
    /// The client's name in DNS.
    pub reverse_name: ReverseName,
    /// SPF of the sender's domain, or of the HELO name if the sender is empty.
    pub spf: SpfFact,
    /// DKIM signatures, from the top.
    pub dkim: Vec<DkimSignature>,
    /// DNS block lists that have the client's address.
    pub listings: Vec<Listing>,
    /// DNS allow lists that have it.
    pub allowances: Vec<Listing>,
    /// Results of the filters.
    pub scans: Vec<Scan>,
    /// The ARC chain.
    pub arc: ArcChain,
    /// DMARC for the domain in From. With several domains, the worst result.
    pub dmarc: DmarcOutcome,
    /// Number of domains in From; correct mail has one.
    pub author_domains: usize,
    /// Whether the domain in From is one of this system, and has records that could confirm its mail.
    pub is_own_domain: bool,
    /// What its recipients are.
    pub addressees: Addressees,
}

/// What the recipients of a message have in common.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Addressees {
    /// All are `postmaster` or `abuse`, which must stay reachable (RFC 5321 §4.5.1).
    Roles,
    /// All only forward to other systems, and none is such an address.
    WithoutMailbox,
    /// Neither.
    Other,
}

/// Result of SPF, with the domain that was asked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SpfFact {
    /// The result.
    pub result: SpfResult,
    /// The domain.
    pub domain: String,
    /// Whether it is the HELO name.
    pub is_helo: bool,
}

/// Name of an address in DNS (RFC 8601 §2.7.3).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReverseName {
    /// The name, which leads back to the address.
    Confirmed(String),
    /// There are names, but none leads back.
    Mismatch,
    /// There is no name.
    Missing,
    /// A lookup failed.
    TempError,
}
