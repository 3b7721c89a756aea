//! Warns users before their access pauses because no directory has confirmed them.

use sterna_storage_directory::Account;
use sterna_storage_types::{OperationId, Result, Timestamp, boxed};

use super::mail_filter::MailFilter;
use super::own_mail::DAY_SECONDS;

/// Days before the pause at which a user gets the last warning, and the first.
const WARNING_DAYS: [u64; 2] = [2, 10];

#[boxed]
impl MailFilter {
    /// Warns the user if `end` is near, and the account has something that pauses then. No node repeats a warning.
    pub async fn warn_of_pause(&self, account: &Account, end: Timestamp) -> Result<()> {
        let left = end.since(Timestamp::now()).as_secs();
        let Some(days) = WARNING_DAYS.into_iter().find(|days| (1..=days * DAY_SECONDS).contains(&left))
        else {
            return Ok(());
        };
        let is_affected = account.password_hash.is_some()
            || !self.directory.app_passwords(account.id).await?.is_empty()
            || !self.directory.api_tokens(account.id).await?.is_empty();
        // The string literal is part of stored ids, so it must not change.
        let numbers = [account.id.0, end.day().into(), days].map(u64::to_be_bytes);
        let operation = OperationId::derived(&[b"pause warning", numbers.as_flattened()]);
        if !is_affected || !self.remember(operation, days * DAY_SECONDS).await? {
            return Ok(());
        }
        let notices = self.notices();
        let language = notices.language(account).await;
        let day = language.day(end.as_secs());
        let subject = language.translate_with("Your access to mail pauses on {day}", &[("day", &day)]);
        let reason = language.translate_with(
            "Your organization's directory has not confirmed your account for a while. From {day}, your app passwords, \
             your API tokens and any password that only this server knows will not work, until it does.",
            &[("day", &day)],
        );
        let remedy = language.translate(
            "Log in once to the webmail or to My account, with your organization's login. If that is not possible, \
             tell your administrator.",
        );
        notices.send(account, &account.address, &subject, &format!("{reason}\n\n{remedy}\n")).await
    }
}
