//! What an HTTP handler knows about the connection of a request.

use std::net::SocketAddr;

use sterna_storage_types::AccountId;

use super::budget::{self, Payer};
use super::{ConnectionCounter, Eviction};

/// The connection on which a request has arrived.
#[derive(Debug, Clone)]
pub struct Client {
    /// Address of the client.
    pub peer: SocketAddr,
    /// Ranks the connection for eviction.
    pub eviction: Eviction,
    /// `None` if the connection always counts towards the limit of its source.
    pub counter: Option<ConnectionCounter>,
}

impl Client {
    /// Notes that an account has sent the running request. Protects the connection from eviction, counts it for
    /// the account so that a whole office can share one address, and charges the further work to the account.
    pub fn admit(&self, account: AccountId) {
        self.eviction.set_protected(true);
        if let Some(counter) = &self.counter {
            counter.count_for_account(account);
        }
        budget::charge_to(Payer::Account(account));
    }
}
