//! Adds the footer of the author's domain to submitted mail that leaves its company.

use bytes::Bytes;
use sterna_gateway_message::footer::{self, FOOTER_TEXT_OCTETS};
use sterna_gateway_message::offload;
use sterna_gateway_smtp::codec::Reply;
use sterna_gateway_smtp::driver::MEMORY_TIMEOUT;
use sterna_storage_types::DomainName;

use super::acceptor::Acceptor;
use super::footer_reach;
use super::receive::PendingMessage;
use super::recipients::RecipientResolver;
use crate::deliver::storage_reply::{TRY_AGAIN, reply_for, without_memory};

/// Memory for the decoded, converted and encoded forms of a text, as a multiple of its size.
const FOOTER_MEMORY_FACTOR: usize = 6;

/// Adds the footer of the domain or domain alias `name`, if the message leaves its company. Call it before
/// the message is signed.
pub(super) async fn add(
    resolver: &RecipientResolver,
    acceptor: &Acceptor,
    name: &DomainName,
    message: &mut PendingMessage,
) -> Result<(), Reply> {
    let Some(domain) = resolver.directory().domain(name).await.map_err(|error| reply_for(&error))? else {
        return Ok(());
    };
    let Some(text) = domain.footer.clone() else { return Ok(()) };
    if !footer_reach::leaves(resolver, acceptor, domain.id, message).await {
        return Ok(());
    }
    let length = message.octets.len();
    let needed_octets = length + FOOTER_MEMORY_FACTOR * (length.min(FOOTER_TEXT_OCTETS) + text.len());
    message.memory.grow_to(needed_octets, MEMORY_TIMEOUT).await.map_err(without_memory)?;
    let octets = Bytes::from(std::mem::take(&mut message.octets));
    let changes = offload::run(octets.clone(), move |octets| footer::replacements(octets, &text)).await;
    // The task has dropped its clone of `octets`, so this does not copy the message.
    message.octets = Vec::from(octets);
    for change in changes.map_err(|_| TRY_AGAIN)?.into_iter().rev() {
        // `splice` alone could double the message's memory.
        message.octets.reserve_exact(change.octets.len().saturating_sub(change.range.len()));
        message.octets.splice(change.range, change.octets);
    }
    message.memory.shrink_to(message.octets.capacity());
    Ok(())
}
