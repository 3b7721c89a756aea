//! Records for which accounts the recipients in relay domains stand, so that their mail follows no address to another
//! user.

use sterna_storage_directory::Directory;
use sterna_storage_types::Result;

use super::envelope::Envelope;

/// Records the addressees of a new message. A failed lookup must not refuse it: the first attempt records the rest.
pub(crate) async fn record_all(directory: &Directory, envelope: &mut Envelope) {
    for at in 0..envelope.recipients.len() {
        if envelope.recipients[at].remote_address().is_some()
            && Box::pin(record(directory, envelope, at)).await.is_err()
        {
            return;
        }
    }
}

/// Records the account to which a recipient's address leads now, unless the recipient has an addressee.
pub(crate) async fn record(directory: &Directory, envelope: &mut Envelope, at: usize) -> Result<()> {
    if !envelope.addressees.contains_key(&at)
        && let Some(address) = envelope.recipients[at].remote_address()
        && let Some(account) = directory.addressee(&address).await?
    {
        envelope.addressees.insert(at, account);
    }
    Ok(())
}
