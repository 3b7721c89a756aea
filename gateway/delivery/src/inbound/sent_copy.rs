//! Files a copy of mail that is sent on behalf of a shared mailbox or a person in that account's Sent folder, so that
//! all members, or the person, can see it.

use sterna_gateway_smtp::codec::SmtpAddress;
use sterna_gateway_smtp::codec::parameter::Notify;
use sterna_storage_directory::Account;
use sterna_storage_mail::mailstore::{MailStore, SpecialUse};
use sterna_storage_types::{Result, Timestamp};

use crate::deliver::envelope::{DeliveryTarget, Envelope, Recipient};
use crate::deliver::filing::{FiledCopy, Filing};
use crate::deliver::paths::DeliveryPath;
use crate::deliver::routes::Route;

/// Adds the Sent copy to a message after the recipients' Sieve scripts have run. `due` is the time at which
/// delivery to the recipients becomes due.
pub(super) async fn add(
    envelope: &mut Envelope,
    mail: &MailStore,
    team: &Account,
    due: Timestamp,
) -> Result<()> {
    let sent = mail.special_use_mailbox(team.id, SpecialUse::Sent).await?;
    let copy = FiledCopy::sent(sent);
    let target = DeliveryTarget::Local { account: team.id, domain: team.domain };
    let receives_it = envelope.recipients.iter().any(|one| one.target == target && !one.is_final());
    if !receives_it {
        let recipient = Recipient::new(SmtpAddress::from(&team.address), target, due);
        envelope.recipients.push(Recipient { notify: Some(Notify::NEVER), ..recipient });
        envelope.set_route(Route::new(DeliveryPath::SentCopy), &[envelope.recipients.len() as u32 - 1]);
    }
    match envelope.filings.iter_mut().find(|filing| filing.account == team.id) {
        Some(filing) if receives_it => filing.copies.push(copy),
        _ => {
            envelope.filings.retain(|filing| filing.account != team.id);
            let usual = FiledCopy { mailbox: None, flags: Vec::new(), edits: 0 };
            let copies = if receives_it { vec![usual, copy] } else { vec![copy] };
            envelope.filings.push(Filing { account: team.id, copies, edits: Vec::new() });
        }
    }
    envelope.sent_copy = Some((team.id, sent));
    Ok(())
}
