//! Closes a session whose login is no longer valid.

use sterna_gateway_login::session_validity::{self, SessionValidity};

use super::connection::{CloseReason, ImapConnection, bye};

impl ImapConnection {
    /// Checks the account again if the directory has changed since the last check, or the credential has
    /// expired.
    pub(super) async fn check_account(&mut self) -> Result<(), CloseReason> {
        let generation = self.imap.directory.generation();
        let Some(known) = &self.session.account else { return Ok(()) };
        if generation == self.checked_at && !session_validity::has_expired(known) {
            return Ok(());
        }
        match session_validity::check(&self.imap.directory, known).await {
            SessionValidity::Valid(current) => {
                self.session.account = Some(current);
                self.checked_at = generation;
                Ok(())
            }
            SessionValidity::Revoked => Err(bye("The account has changed; log in again")),
            // The account is checked again at the next command.
            SessionValidity::Unknown => Ok(()),
        }
    }
}
