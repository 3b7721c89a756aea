//! Declares FoundationDB's C interface, API version 730, for the `foundationdb` crate. It replaces the crate
//! `foundationdb-sys`, which generates these declarations in each build and needs libclang for that.
//!
//! The declarations are those that bindgen derives from the headers of FoundationDB 7.3.27, as far as the
//! `foundationdb` crate uses them. The headers are Copyright 2013-2022 Apple Inc. and the FoundationDB
//! project authors, under the Apache License 2.0. The interface of this crate is that of `foundationdb-sys`
//! 0.11.0 by the foundationdb-rs developers (MIT or Apache-2.0).

#![allow(non_camel_case_types, non_snake_case, non_upper_case_globals)]

mod functions;
mod options;
mod types;

pub use functions::*;
pub use options::*;
pub use types::*;

/// Version of the interface that this crate declares.
pub const FDB_API_VERSION: u32 = 730;

/// Selects the code for [`FDB_API_VERSION`]. Has a rule for each condition that the `foundationdb` crate
/// uses, so that any other condition fails to compile.
#[macro_export]
macro_rules! if_cfg_api_versions {
    (min = 510, max = 600 => { $($older:tt)* } else { $($current:tt)* }) => {{ $($current)* }};
    (min = 510, max = 600 => $($older:tt)*) => {};
    (min = 620 => { $($current:tt)* } else { $($older:tt)* }) => {{ $($current)* }};
    (min = 700 => $($current:tt)*) => { $($current)* };
    (min = 710 => $($current:tt)*) => { $($current)* };
}
