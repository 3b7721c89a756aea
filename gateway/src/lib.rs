//! SMTP server and client, message parsing, DNS, delivery and the mail queue. The IMAP, POP3 and HTTP servers
//! are not here, but in the `node` package.

pub mod backup;
pub mod checks;
pub mod deliver;
pub mod dns;
pub mod documents;
pub mod filters;
pub mod inbound;
pub mod limits;
pub mod log_rate_limit;
pub mod login;
pub mod message;
pub mod metrics;
pub mod mta_sts;
pub mod net;
pub mod outbound;
pub mod queue;
pub mod reports;
pub mod scripts;
pub mod search;
pub mod sieve;
pub mod smtp;
pub mod trace;
