//! Fuzz checks of the spam filter's stored forms.

use sterna_storage_kv::fuzzing::{Check, record};

use super::records::{
    AllowedRecord, ContactsRecord, Contributors, IndexRecord, KeysRecord, Reputation, SenderLists,
};

/// Checks of this module's decoders. The check of the tables does not reach those of encrypted records.
pub const CHECKS: &[Check] = &[
    record::<IndexRecord>,
    record::<AllowedRecord>,
    record::<Contributors>,
    record::<Reputation>,
    record::<ContactsRecord>,
    record::<KeysRecord>,
    record::<SenderLists>,
];
