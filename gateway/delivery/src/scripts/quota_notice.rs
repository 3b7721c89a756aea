//! Warns users that their mailboxes are almost full, before mail to them is refused.

use std::sync::Arc;

use sterna_gateway_smtp::codec::SmtpAddress;
use sterna_storage_directory::Account;
use sterna_storage_types::{OperationId, Result, Timestamp, boxed};

use super::compose::AutomaticMessage;
use super::follow_up::Received;
use super::mail_filter::MailFilter;
use super::own_mail::DAY_SECONDS;
use crate::deliver::paths::DeliveryPath;

/// Warning levels. Each has the percentage of the quota at which a user gets a warning, and the number of
/// days before that warning is repeated.
const LEVELS: [(u64, u64); 2] = [(95, 7), (80, 30)];

#[boxed]
impl MailFilter {
    /// Warns the owner of a mailbox if `used`, in octets, reaches 80 or 95 % of the quota. After a warning,
    /// no node repeats it for the number of days that `LEVELS` gives for that level.
    pub async fn warn_of_quota(&self, account: &Arc<Account>, used: u64, quota: u64) -> Result<()> {
        let percent = used.saturating_mul(100) / quota.max(1);
        let Some((level, days)) = LEVELS.into_iter().find(|(level, _)| percent >= *level) else {
            return Ok(());
        };
        // The string literal below is part of stored ids, so it must not change.
        let id = account.id.0.to_be_bytes();
        let operation = OperationId::derived(&[b"quota warning", &id, &level.to_be_bytes()]);
        if !self.remember(operation, days * DAY_SECONDS).await? {
            return Ok(());
        }
        let language = self.notices().language(account).await;
        let usage = language.translate_with(
            "{used} of {quota} MB of your mailbox are used. Delete what you do not need, and empty the trash; or ask \
             your administrator for more space.",
            &[("used", &(used / 1_000_000).to_string()), ("quota", &(quota / 1_000_000).to_string())],
        );
        let outlook = language.translate(
            "Once your mailbox is full, mail to you is delayed, and returned to its senders after a few days.",
        );
        let text = format!("{usage}\n\n{outlook}\n");
        let subject =
            language.translate_with("Your mailbox is {percent} % full", &[("percent", &percent.to_string())]);
        let to = SmtpAddress::from(&account.address);
        let received = Received {
            id: None,
            is_sender_confirmed: false,
            account: account.clone(),
            sender: None,
            recipient: to.clone(),
            at: Timestamp::now(),
            submitter: None,
        };
        let message = AutomaticMessage {
            author_name: language.translate("Mail server"),
            author: &account.address,
            fields: &[("To", &to.to_string())],
            subject: &subject,
            kind: "auto-generated",
            in_reply_to: None,
            is_mime: false,
            text: &text,
            host: self.host.as_str(),
            now: received.at,
        };
        self.send(&received, DeliveryPath::Notice, &to, &message).await
    }
}
