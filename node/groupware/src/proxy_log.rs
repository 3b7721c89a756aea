//! Reports changes of proxies. A proxy reaches all calendars of an account, also later ones.

use sterna_storage_types::{Address, boxed};

use crate::rights::Level;

/// Records changes of proxies for the service.
#[boxed]
pub trait ProxyLog: Send + Sync {
    /// Records that `user` has changed the proxies of `owner`. Each has its address and its new level, if any.
    async fn record(&self, user: &Address, owner: &Address, proxies: &[(String, Option<Level>)]);
}
