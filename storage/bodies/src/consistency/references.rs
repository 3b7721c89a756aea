//! What the owners of bodies read and correct during an inspection.

use sterna_storage_kv::consistency::{Inspection, Rows};
use sterna_storage_types::{BodyId, DomainId, Result, boxed};

use crate::records::body::Owner;
use crate::records::tables::{BODIES, GC_CANDIDATES, REFERENCES};

/// What the record of a body says.
#[derive(Debug, Clone, Copy)]
pub struct StoredBody {
    /// The domain whose key opens it.
    pub domain: DomainId,
    /// Length of the plaintext.
    pub size_octets: u64,
}

/// Reads the record of a body.
#[boxed]
pub async fn stored_body(mail: &mut Inspection<'_>, body: BodyId) -> Result<Option<StoredBody>> {
    let header = mail.get(BODIES.at(body)).await?.map(|record| record.header);
    Ok(header.map(|header| StoredBody { domain: header.domain, size_octets: header.size }))
}

/// Begins a scan of all references.
pub fn references() -> Rows<(BodyId, Owner), ()> {
    REFERENCES.rows()
}

/// Returns whether a reference is known to be stale.
pub fn is_stale_reference(mail: &Inspection<'_>, body: BodyId, owner: Owner) -> bool {
    mail.has_gap_at(&REFERENCES.key(body, owner))
}

/// Requires a reference.
#[boxed]
pub async fn require_reference(mail: &mut Inspection<'_>, body: BodyId, owner: Owner) -> Result<()> {
    mail.require(REFERENCES.at(body, owner).pair(&())).await
}

/// Reports a reference as orphaned, and drops it.
pub fn drop_reference(mail: &mut Inspection<'_>, body: BodyId, owner: Owner) {
    mail.remove(REFERENCES.key(body, owner), None);
    mail.set(GC_CANDIDATES.at(body), &());
}
