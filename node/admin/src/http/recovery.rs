//! Sends the mail that concerns recovery addresses and credentials, and limits how much of it clients can cause.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use sterna_gateway_delivery::scripts::Notices;
use sterna_gateway_language::{Language, translatable};
use sterna_gateway_net::ip_network::Network;
use sterna_gateway_net::{Drain, source_networks};
use sterna_storage_auxiliary::counters::SharedCounters;
use sterna_storage_directory::{Account, Directory, Generation};
use sterna_storage_types::{Address, Cache, OperationId, Result};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::error::{ApiError, ApiResult};

/// Requests for a password reset that a node accepts from one source in an hour. The limit of an account is
/// in the directory.
///
/// Past the limit: a further one gets `429`.
const RESET_REQUESTS: usize = 30;
/// Number of sources for which a node counts these requests.
const RESET_SOURCES: u64 = 20_000;
/// Number of requests for a password reset that a node works on at the same time.
///
/// Past the limit: a further request for a password reset gets `429`.
const RESET_TASKS: usize = 64;
/// Codes for a recovery address that are sent in one to two hours for one account, and from one domain to one
/// address.
///
/// Past the limit: a further recovery address gets `429`.
const RECOVERY_CODES_SENT: i64 = 5;
/// Number of domains that are read to decide whether the login page offers a reset. With more, it always does.
const RESET_OFFER_DOMAINS: usize = 100;

/// State of the handlers for recovery addresses and forgotten passwords.
pub struct Recovery {
    pub(in crate::http) notices: Notices,
    counters: SharedCounters,
    /// Runs the requests for a reset after their response.
    pub(in crate::http) drain: Drain,
    requests: Cache<Network, Arc<AtomicUsize>>,
    tasks: Arc<Semaphore>,
    /// Whether some domain may allow a reset, by generation of the directory.
    offers: Cache<Generation, bool>,
}

impl Recovery {
    /// Creates the state of a node.
    pub fn new(notices: Notices, counters: SharedCounters, drain: Drain) -> Self {
        let requests =
            Cache::builder().max_capacity(RESET_SOURCES).time_to_live(Duration::from_hours(1)).build();
        let offers = Cache::builder().max_capacity(8).time_to_live(Duration::from_secs(10)).build();
        Self { notices, counters, drain, requests, tasks: Arc::new(Semaphore::new(RESET_TASKS)), offers }
    }

    /// Counts a request for a reset, and returns the permit for its task. The result does not depend on the account.
    pub(in crate::http) fn admit(&self, peer: IpAddr) -> ApiResult<OwnedSemaphorePermit> {
        for (network, share) in source_networks(peer) {
            let earlier = self.requests.get_with(network, Arc::default).fetch_add(1, Ordering::Relaxed);
            if earlier >= RESET_REQUESTS * share {
                return Err(too_many());
            }
        }
        self.tasks.clone().try_acquire_owned().map_err(|_| too_many())
    }

    /// Counts a code that is about to be sent, on all nodes.
    pub(in crate::http) async fn count_code(&self, account: &Account, to: &Address) -> ApiResult<()> {
        let id = account.id.0.to_be_bytes();
        let domain = account.domain.0.to_be_bytes();
        let key = to.lookup_key();
        let of_account = OperationId::derived(&[b"recovery codes of", &id]);
        let of_address = OperationId::derived(&[b"recovery codes to", &domain, key.as_bytes()]);
        let totals = self.counters.add(&[(of_account, 1), (of_address, 1)]).await?;
        if totals.iter().any(|total| *total > RECOVERY_CODES_SENT) { Err(too_many()) } else { Ok(()) }
    }

    /// Returns whether some domain may allow a reset.
    pub(in crate::http) async fn is_offered(&self, directory: &Directory) -> bool {
        let loaded = self.offers.try_load(directory.generation(), may_some_domain_allow(directory)).await;
        loaded.unwrap_or(false)
    }

    /// Sends the code that confirms a recovery address.
    pub(in crate::http) async fn send_code(&self, account: &Account, to: &Address, code: &str) -> Result<()> {
        let language = self.notices.language(account).await;
        let opening = language.translate_with(
            "To make this the recovery address of {address}, enter this code in My account within a day:",
            &[("address", &account.address.to_string())],
        );
        let closing = language
            .translate("If that account is not yours, ignore this message, and give the code to no one.");
        let text = format!("{opening}\n\n{code}\n\n{closing}\n");
        self.notices.send(account, to, language.translate("Confirm your recovery address"), &text).await
    }

    /// Sends the link that resets a password.
    pub(in crate::http) async fn send_link(&self, account: &Account, to: &Address, url: &str) -> Result<()> {
        let language = self.notices.language(account).await;
        let opening = language.translate_with(
            "With this link you choose a new password for {address}. It works once, for an hour, and replaces earlier \
             links.",
            &[("address", &account.address.to_string())],
        );
        let closing = language
            .translate("If you have not asked for it, ignore this message. Your password stays as it is.");
        let text = format!("{opening}\n\n{url}\n\n{closing}\n");
        self.notices.send(account, to, language.translate("Reset your password"), &text).await
    }

    /// Returns the language that a user has chosen, if it can be read.
    pub(in crate::http) async fn chosen_language(&self, account: &Account) -> Option<Language> {
        self.notices.chosen_language(account).await.ok().flatten()
    }

    /// Notifies an account that its recovery address is confirmed.
    pub(in crate::http) async fn tell_of_address(&self, account: &Account, to: &Address) {
        let change =
            translatable("If you forget your password, a link that resets it is now sent to {address}.");
        self.tell(account, translatable("Your account has a new recovery address"), change, &to.to_string())
            .await;
    }

    /// Notifies an account that its password was reset.
    pub(in crate::http) async fn tell_of_reset(&self, account: &Account, peer: IpAddr) {
        let change = translatable(
            "Your password was reset from {address}, with a link that was sent to your recovery address.",
        );
        self.tell(account, translatable("Your password was reset"), change, &peer.to_string()).await;
    }

    /// Notifies `readers` that `holder` was shown a link that sets the password of `account`.
    pub(in crate::http) async fn tell_of_shown_link(
        &self,
        readers: &[Arc<Account>],
        account: &Account,
        holder: &Account,
    ) -> Result<()> {
        let (address, holder) = (account.address.to_string(), holder.address.to_string());
        for reader in readers {
            let language = self.notices.language(reader).await;
            let text = language.translate_with(
                "{holder} was shown a link that sets the password of {address}. Whoever uses it can read the mail of that \
                 account.",
                &[("holder", &holder), ("address", &address)],
            );
            let subject = language.translate("A password link was created");
            self.notices.send(reader, &reader.address, subject, &format!("{text}\n")).await?;
        }
        Ok(())
    }

    /// Notifies `readers` that `holder`, which has a role, gets a second factor.
    pub(in crate::http) async fn tell_of_second_factor(
        &self,
        readers: &[Arc<Account>],
        holder: &Account,
        peer: IpAddr,
    ) -> Result<()> {
        let (holder, client) = (holder.address.to_string(), peer.to_canonical().to_string());
        for reader in readers {
            let language = self.notices.language(reader).await;
            let text = language.translate_with(
                "{holder} has a role, and has got a second factor from {client}. If its user has not done that, someone \
                 else has the password: suspend the account at once.",
                &[("holder", &holder), ("client", &client)],
            );
            let subject = language.translate("A second factor was set up for a role");
            self.notices.send(reader, &reader.address, subject, &format!("{text}\n")).await?;
        }
        Ok(())
    }

    /// Notifies an account of a change that an intruder might have made. A failure is only logged, since the change is made.
    async fn tell(&self, account: &Account, subject: &'static str, change: &'static str, address: &str) {
        let language = self.notices.language(account).await;
        let subject = language.translate(subject);
        let change = language.translate_with(change, &[("address", address)]);
        let text = format!(
            "{change}\n\n{}\n",
            language.translate("If that was not you, tell your administrator at once.")
        );
        if let Err(error) = self.notices.send(account, &account.address, subject, &text).await {
            // Meaning: a user does not get that message.
            // Remedy: see `error`.
            tracing::warn!(account = %account.address, %error, "cannot tell an account of a change of its credentials");
        }
    }
}

async fn may_some_domain_allow(directory: &Directory) -> Result<bool> {
    let page = directory.domains(None, RESET_OFFER_DOMAINS).await?;
    Ok(page.next.is_some() || page.items.iter().any(|domain| domain.password_reset))
}

fn too_many() -> ApiError {
    ApiError::locked("too many requests: try again later")
}
