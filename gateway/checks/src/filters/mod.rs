//! Clients for the programs that scan mail: rspamd, SpamAssassin's spamd, ClamAV's clamd, and milters.
//!
//! Reading order: [`request`] and [`scan`] (shared by all filters), `breaker` (circuit breaker), `exchange`
//! (one request and its reply), `rspamd`, `spamd` and `clamd` (the protocols), [`milter`], and [`learning`]
//! (trains filters with the messages that users move to and from Junk).

mod breaker;
mod clamd;
pub mod config;
mod exchange;
pub mod learning;
pub mod milter;
pub mod request;
mod rspamd;
pub mod scan;
mod spamd;

pub use config::{FilterConfig, FiltersConfig, LearningConfig, TooLargeAction, UnavailableAction};
pub use request::{Scan, ScanRequest, ScanResult};
pub use scan::Filters;
