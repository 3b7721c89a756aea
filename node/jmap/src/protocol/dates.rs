//! Dates in JSON (RFC 8620 §1.4).

pub(crate) use sterna_gateway_message::rfc3339::{parse, utc, with_zone};
