//! Passes a received message to the judge, by whichever way it has arrived (invariant I15), and turns the verdict into
//! a reply.

use bytes::Bytes;
use sterna_gateway_checks::facts::Addressees;
use sterna_gateway_checks::{Action, Arrival, Check, Judge, Leg, MessageToCheck};
use sterna_gateway_smtp::Peer;
use sterna_gateway_smtp::codec::{EnhancedCode, Reply};
use sterna_gateway_smtp::session::Transaction;
use sterna_storage_directory::{Directory, is_role};
use sterna_storage_types::{AccountId, DomainId, Error, boxed};

use super::receive::PendingMessage;
use super::recipients::{Admission, RecipientResolver, recipient_domains};
use super::{report_address, teams};
use crate::deliver::envelope::AuthorCheck;
use crate::deliver::expand::ResolvedRecipient;
use crate::deliver::paths::DeliveryPath;
use crate::deliver::ruling::{local_domain, sending_domain};
use crate::deliver::storage_reply::TRY_AGAIN;

/// What a way in knows about the sender of a message.
#[derive(Clone, Copy)]
pub(super) struct Client<'a> {
    pub(super) arrival: Arrival,
    pub(super) peer: &'a Peer,
    /// The peer's confirmed name, if it was looked up.
    pub(super) name: Option<&'a str>,
    /// The address of the account that has logged in.
    pub(super) login: Option<&'a str>,
}

#[boxed]
impl PendingMessage {
    /// Runs the checks that apply, and sets [`Self::judged`]. Fails only if the storage does.
    pub(super) async fn judge(
        &mut self,
        judge: &Judge,
        resolver: &RecipientResolver,
        from: Client<'_>,
    ) -> Result<(), Reply> {
        if let Err(error) = self.ask(judge, resolver, from).await {
            // Meaning: the storage did not answer; the sender tries again.
            // Remedy: see the lines on storage.
            tracing::warn!(id = %self.id, %error, "message not accepted");
            return Err(TRY_AGAIN);
        }
        let is_direct = self.is_direct(from.peer);
        let is_authenticated = from.arrival.has(Check::Signatures);
        if let Some(judged) = self.judged.as_mut().filter(|_| is_authenticated) {
            if !is_direct {
                // This server's Received field names the gateway.
                judged.client_name = from.name.map(str::to_owned);
            }
            self.author_check =
                if judged.is_author_confirmed { AuthorCheck::Confirmed } else { AuthorCheck::Failed };
            judge.remove_forged_results(&mut self.octets);
        }
        Ok(())
    }

    /// Returns whether the peer is the client, and no gateway.
    fn is_direct(&self, peer: &Peer) -> bool {
        self.client_address(peer) == peer.address.ip()
    }

    /// Returns the client's confirmed name, as far as the filters need it.
    async fn client_name(&self, judge: &Judge, from: Client<'_>) -> Option<String> {
        match self.is_direct(from.peer) {
            true => from.name.map(str::to_owned),
            false if judge.needs_client_name() => judge.client_name(self.client_address(from.peer)).await,
            false => None,
        }
    }

    /// Describes the message to the judge, and stores its answer.
    async fn ask(
        &mut self,
        judge: &Judge,
        resolver: &RecipientResolver,
        from: Client<'_>,
    ) -> Result<(), Error> {
        let Client { arrival, peer, name, login } = from;
        let directory = resolver.directory();
        let submitter = arrival.login().map(|login| login.domain);
        let sending_domain =
            sending_domain(directory, submitter, self.protocol, &self.transaction.sender).await?;
        if !judge.has_checks(arrival) && sending_domain.is_none() {
            return Ok(());
        }
        let legs = legs(directory, &self.transaction, arrival).await?;
        let host = resolver.host().as_str();
        let client_name = self.client_name(judge, from).await;
        let received_field = self.received_field(host, peer, name);
        let octets = Bytes::from(std::mem::take(&mut self.octets));
        let transaction = &self.transaction;
        let recipients = transaction.recipient_mailboxes();
        let id = self.id.to_string();
        let domains = recipient_domains(transaction);
        let mut accounts = recipient_accounts(transaction);
        add_rule_targets(directory, &domains, &mut accounts).await?;
        let addressed = accounts.len();
        if judge.runs(arrival, Check::Learned) {
            let members = teams::judged_members(directory, transaction, &accounts).await;
            accounts.extend(members);
        }
        let checked = MessageToCheck {
            id: &id,
            arrival,
            earlier: None,
            sending_domain,
            legs: &legs,
            is_meeting: self.path == DeliveryPath::Meeting,
            login,
            domains: &domains,
            accounts: &accounts,
            addressed,
            has_outside_recipient: transaction.recipients.iter().any(|one| one.admission.domain.is_none()),
            service: report_address::service(transaction),
            addressees: addressees(transaction),
            client: self.client_address(peer),
            passage: self.passage.as_deref(),
            holds_refused: self.passage.is_some() && should_hold(transaction),
            client_name: client_name.as_deref(),
            tls: peer.tls.as_ref().filter(|_| self.is_direct(peer)),
            host,
            recipients: &recipients,
            received_field: &received_field,
            helo_name: self.helo_name(),
            sender: &transaction.sender,
            octets: &octets,
            received: self.received,
        };
        let judged = judge.judge(checked).await;
        // The checks have dropped their clones of `octets`, so this conversion does not copy it.
        self.octets = Vec::from(octets);
        self.judged = judged?;
        Ok(())
    }

    /// Fails with the reply to the client if the verdict defers or refuses the message.
    pub(super) fn check_verdict(&self) -> Result<(), Reply> {
        let Some(judged) = &self.judged else { return Ok(()) };
        match judged.verdict.action {
            Action::Accept | Action::Junk => Ok(()),
            Action::Defer => Err(TRY_AGAIN),
            Action::Refuse => {
                let text = format!("Message refused by policy ({}), id {}", judged.verdict.reason, self.id);
                Err(Reply::with_text(550, EnhancedCode(5, 7, 1), text))
            }
        }
    }
}

/// Returns a leg for each entry of [`recipient_accounts`], and for each recipient at another system. Forwards are judged
/// after the acceptance.
async fn legs(
    directory: &Directory,
    transaction: &Transaction<Admission>,
    arrival: Arrival,
) -> Result<Vec<Leg>, Error> {
    let mut legs = Vec::new();
    for Admission { wanted, domain } in transaction.recipients.iter().map(|recipient| &recipient.admission) {
        let address = wanted.address.address();
        let passer = local_domain(directory, address.as_ref().filter(|_| domain.is_some())).await?;
        let named = Leg {
            addresses: Vec::from_iter(address),
            // `sendmail` admits a recipient at another system for the default domain.
            domain: domain.filter(|_| passer.is_some() || arrival != Arrival::OwnMachine),
            account: None,
            passer,
            adder: None,
        };
        let before = legs.len();
        for account in wanted.accounts.iter().chain(&wanted.external.accounts) {
            let mut leg = Leg { domain: Some(account.domain), account: Some(account.id), ..named.clone() };
            leg.addresses.push(account.address.clone());
            legs.push(leg);
        }
        if legs.len() == before || !wanted.groups.is_empty() {
            legs.push(Leg { passer: None, ..named });
        }
    }
    Ok(legs)
}

/// Returns the start of [`MessageToCheck::accounts`]. Accounts that only forward are among them.
fn recipient_accounts(transaction: &Transaction<Admission>) -> Vec<(DomainId, Option<AccountId>)> {
    let mut found = Vec::new();
    for Admission { wanted, domain } in transaction.recipients.iter().map(|recipient| &recipient.admission) {
        let before = found.len();
        let accounts = wanted.accounts.iter().chain(&wanted.external.accounts);
        found.extend(accounts.map(|account| (account.domain, Some(account.id))));
        if found.len() == before || !wanted.groups.is_empty() {
            found.extend(domain.map(|domain| (domain, None)));
        }
    }
    found.sort_unstable();
    found.dedup();
    found
}

/// Adds an entry without an account for each domain whose rules copy or redirect mail. The domain then gets a verdict of
/// its own, so that no recipient's lists or training decide about the target's copy.
async fn add_rule_targets(
    directory: &Directory,
    domains: &[DomainId],
    accounts: &mut Vec<(DomainId, Option<AccountId>)>,
) -> Result<(), Error> {
    for id in domains {
        if let Some(domain) = directory.domain_by_id(*id).await?
            && domain.rules.iter().any(|rule| rule.target.is_some() && !rule.is_trial)
            && let Err(at) = accounts.binary_search(&(*id, None))
        {
            accounts.insert(at, (*id, None));
        }
    }
    Ok(())
}

fn addressees(transaction: &Transaction<Admission>) -> Addressees {
    let all = || transaction.recipients.iter().map(|recipient| &recipient.admission.wanted);
    let is_role = |wanted: &ResolvedRecipient| is_role(wanted.address.local_part());
    if all().all(is_role) && transaction.recipients.iter().all(|one| one.admission.domain.is_some()) {
        Addressees::Roles
    } else if all().all(|wanted| wanted.has_no_mailbox() && !is_role(wanted)) {
        Addressees::WithoutMailbox
    } else {
        Addressees::Other
    }
}

/// Returns whether a gateway would bounce the message after a refusal, and no recipient's mail is relayed to another
/// server, which no quarantine prevents.
fn should_hold(transaction: &Transaction<Admission>) -> bool {
    let is_relayed = |wanted: &ResolvedRecipient| {
        wanted.remote_addresses.len() > wanted.groups.len() + wanted.external.addresses.len()
    };
    transaction.sender.is_some()
        && !transaction.recipients.iter().any(|one| is_relayed(&one.admission.wanted))
}
