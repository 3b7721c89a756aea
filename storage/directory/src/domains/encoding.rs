//! Encodes a domain for the store, and refuses what some nodes cannot read yet.

use bytes::Bytes;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{DataFormat, Transaction};
use sterna_storage_types::{Error, Result};

use crate::model::Domain;
use crate::records::DomainRecord;
use crate::store::{Shared, encode_bounded};

impl Shared {
    /// Encodes the record of a domain. `replaced` is the record's previous stored value.
    pub(crate) fn encode_domain(
        &self,
        tx: &Transaction,
        domain: &Domain,
        replaced: Option<&[u8]>,
    ) -> Result<Bytes> {
        domain.check_formats(tx)?;
        if !domain.inactive_dkim.is_empty() && !tx.may_write(DataFormat::DKIM_STATES) {
            return Err(Error::Invalid(
                "pending and retired DKIM keys need all nodes to run this release".into(),
            ));
        }
        let mut record = DomainRecord::from(domain);
        if let Some(replaced) = replaced {
            record.keep_unknown_rules(DomainRecord::decode(replaced)?);
        }
        self.seal_dkim_keys(tx, domain.id, &mut record);
        encode_bounded(&record)
    }
}
