//! DNS lookups, which find the mail hosts of a domain and support the checks of incoming mail. The module
//! also sends dynamic DNS updates, which publish ACME challenges and the records of mail domains.

mod authoritative;
mod mx;
mod name_servers;
mod records;
mod resolver;
mod secure_lookup;
mod silence_breaker;
mod tsig_key;
mod update;
mod validated_cache;
mod zone_editor;

#[cfg(any(test, feature = "testing"))]
pub mod test_names;
#[cfg(any(test, feature = "testing"))]
pub mod test_zone;
#[cfg(test)]
mod tests;

pub use authoritative::{AuthorityError, AuthorityReach, ServedTexts};
pub use mx::{HostOrder, MxRecord, RouteError, order_hosts};
pub use name_servers::system_name_servers;
pub use records::{CaaRecord, LookupError, Records};
pub use resolver::interleave;
pub use resolver::{DnsConfig, DnsError, MailHost, MailHosts, Resolver};
pub use tsig_key::{TsigKey, TsigKeyError};
pub use update::{DnsUpdater, UpdateError};
pub use validated_cache::ValidatedAnswer;
pub use zone_editor::{PublishedSet, RecordKind, SetChange, ZoneContent, ZoneEditor};
