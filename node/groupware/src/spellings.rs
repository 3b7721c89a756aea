//! The addresses that are an account's own in one meeting.

use std::collections::BTreeSet;

use sterna_gateway_calendar::itip::Addresses;
use sterna_storage_directory::{Account, Resolution};
use sterna_storage_types::{Address, boxed};

use crate::error::Result;
use crate::service::Groupware;

#[boxed]
impl Groupware {
    /// Adds `address` to an account's addresses if it is another spelling of one: with a `+detail`, or in a domain alias.
    pub(crate) async fn with_spelling(
        &self,
        mut own: Addresses,
        account: &Account,
        address: &str,
    ) -> Result<Addresses> {
        if !own.contains(address) && self.is_spelling(account, address).await? {
            own.prefer(address.to_owned());
        }
        Ok(own)
    }

    async fn is_spelling(&self, account: &Account, address: &str) -> Result<bool> {
        let Ok(address) = address.parse::<Address>() else { return Ok(false) };
        let name = address.local_part();
        let is_similar = name.contains('+') || name.eq_ignore_ascii_case(account.address.local_part());
        Ok(is_similar && self.directory.is_address_of(account.id, &address).await?)
    }

    /// Fits an account's addresses to a meeting, and returns whether it has added a spelling. An attendee answers as it
    /// was invited. For an organizer, an alias that also leads to others is a guest, as a group is.
    pub(crate) async fn fit_addresses(
        &self,
        own: &mut Addresses,
        account: &Account,
        organizer: &str,
        attendees: &BTreeSet<String>,
    ) -> Result<bool> {
        let organizes = own.contains(organizer);
        for attendee in attendees.iter().filter(|attendee| *attendee != organizer) {
            match (organizes, own.contains(attendee), attendee.parse::<Address>()) {
                (true, true, Ok(alias))
                    if self.count_ends(&alias).await? > self.count_ends(&account.address).await? =>
                {
                    own.remove(attendee);
                }
                (false, false, Ok(_)) if self.is_spelling(account, attendee).await? => {
                    own.prefer(attendee.clone());
                    return Ok(true);
                }
                _ => {}
            }
        }
        Ok(false)
    }

    async fn count_ends(&self, address: &Address) -> Result<usize> {
        Ok(match self.directory.resolve(address).await? {
            Resolution::Deliver { accounts, forwards, .. } => accounts.len() + forwards.len(),
            Resolution::Unknown | Resolution::NotLocal { .. } => 0,
        })
    }
}
