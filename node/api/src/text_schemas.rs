//! Schemas for the strings that the OpenAPI document describes otherwise than their Rust type does. Usage:
//! `#[schemars(with = "AddressText")]`.

use sterna_storage_types::string_schema;

/// An address as in RFC 5321 or RFC 6531. The schema of an `Address` has no format, and that of a `TypedAddress` is
/// a reference.
pub struct AddressText;

string_schema!(AddressText { "format": "idn-email" });
