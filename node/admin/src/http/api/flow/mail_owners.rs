//! Tells the owners of mail, in their audit log, that an administrator has seen some of it or sent it elsewhere.

use std::collections::BTreeSet;

use futures::{StreamExt as _, stream};
use sterna_gateway_delivery::trace::steps::ACCOUNT_ID;
use sterna_node_operations::audit_log::RecordedChange;
use sterna_node_operations::log_views::trace_scope::addresses;
use sterna_storage_auxiliary::trace::Step;
use sterna_storage_types::{AccountId, Address, OperationId, Result};

use crate::http::author::Author;
use crate::http::caller::Caller;
use crate::http::state::ApiState;

/// Number of counters that are read at the same time.
const COUNTER_READS_CONCURRENCY: usize = 16;
/// Number of counters that one transaction raises.
const COUNTERS_BATCH: usize = 100;

/// The accounts that have sent or received some messages.
#[derive(Default)]
pub(in crate::http::api) struct MailOwners {
    accounts: BTreeSet<AccountId>,
    /// Addresses that may be those of accounts.
    addresses: BTreeSet<String>,
}

impl MailOwners {
    pub(in crate::http::api) fn add_account(&mut self, account: AccountId) {
        self.accounts.insert(account);
    }

    pub(in crate::http::api) fn add_address(&mut self, address: String) {
        self.addresses.insert(address);
    }

    /// Adds the parties that the steps of a message name.
    pub(in crate::http::api) fn add_trace(&mut self, steps: &[Step]) {
        for (name, value) in steps.iter().flat_map(|step| &step.details) {
            match name.as_str() {
                ACCOUNT_ID => self.accounts.extend(value.parse().ok().map(AccountId)),
                "login" | "account" | "recipient" | "recipients" => {
                    self.addresses.extend(addresses(value).map(str::to_owned));
                }
                _ => {}
            }
        }
    }

    /// Returns the addresses of the accounts in the caller's domains, except its own.
    pub(in crate::http::api) async fn resolve(
        self,
        state: &ApiState,
        caller: &Caller,
    ) -> Result<Vec<String>> {
        let mut found = Vec::new();
        for id in self.accounts {
            found.extend(state.directory.account(id).await?);
        }
        for address in self.addresses {
            if let Ok(address) = address.parse::<Address>() {
                found.extend(state.directory.account_by_address(&address).await?);
            }
        }
        let own = caller.account().map(|account| account.id);
        found.retain(|account| caller.administers(account.domain) && Some(account.id) != own);
        let addresses: BTreeSet<String> = found.iter().map(|account| account.address.to_string()).collect();
        Ok(addresses.into_iter().collect())
    }

    /// Records that the author sees subjects in the trace.
    pub(in crate::http::api) async fn record_subjects(self, state: &ApiState, author: &Author) -> Result<()> {
        self.record_look(state, author, "GET /trace", "Sees subjects in the message trace").await
    }

    /// Records that the author sees subjects in a list. Its looks at one account's mail share an entry for one to
    /// two hours, because each page of the list is such a look.
    pub(in crate::http::api) async fn record_look(
        self,
        state: &ApiState,
        author: &Author,
        action: &str,
        summary: &str,
    ) -> Result<()> {
        if state.audit().is_none() {
            return Ok(());
        }
        let counters = state.queue.shared_counters();
        let viewer = [action.to_owned(), format!("{:?}", author.caller.payer())].concat();
        let mut reads = Vec::new();
        for address in self.resolve(state, &author.caller).await? {
            let counter = OperationId::derived(&[b"subjects seen", viewer.as_bytes(), address.as_bytes()]);
            let counters = &counters;
            // If a counter cannot be read or raised, the look is recorded once more.
            reads.push(async move { (address, counter, counters.total(counter).await.unwrap_or(0)) });
        }
        let mut unrecorded: Vec<_> = stream::iter(reads).buffered(COUNTER_READS_CONCURRENCY).collect().await;
        unrecorded.retain(|(_, _, total)| *total == 0);
        let raised: Vec<(OperationId, i64)> =
            unrecorded.iter().map(|(_, counter, _)| (*counter, 1)).collect();
        let change = RecordedChange {
            action: action.to_owned(),
            summary: summary.to_owned(),
            objects: unrecorded.into_iter().map(|(address, _, _)| address).collect(),
            mail_access: true,
            ..RecordedChange::default()
        };
        author.record(state, change).await;
        for batch in raised.chunks(COUNTERS_BATCH) {
            let _ = counters.add(batch).await;
        }
        Ok(())
    }
}
