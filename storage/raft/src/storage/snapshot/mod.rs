//! A snapshot transfers the whole state to a member that lags too far to catch up from the log.

pub(crate) mod message;
pub(crate) mod payload;
pub(crate) mod transfers;
