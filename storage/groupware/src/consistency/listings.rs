//! Compares the listings of domains with their heads.

use sterna_storage_kv::consistency::{Fault, Inspection};
use sterna_storage_types::{Result, boxed};

use crate::tables::{LISTING_HEADS, LISTING_PIECES};

/// Inspects the listings. A repair drops them all, and the next request makes its domain's from the directory.
#[boxed]
pub async fn inspect_listings(mail: &mut Inspection<'_>) -> Result<()> {
    let mut pieces = LISTING_PIECES.rows();
    while let Some((key, (domain, _), piece)) = pieces.next(mail).await? {
        let head = mail.get(LISTING_HEADS.at(domain)).await?;
        if head.is_none_or(|head| piece.cards.iter().any(|card| card.sequence > head.sequence)) {
            mail.note(key, Fault::Orphaned, None);
        }
    }
    mail.clear_range(LISTING_HEADS.all()).await?;
    mail.clear_range(LISTING_PIECES.all()).await
}
