//! Conversions between Rust and C: handles, octets, error codes.

use std::ffi::{c_int, c_void};
use std::sync::Arc;

use sterna_fdb_server::errors::Code;

/// A handle: an `Arc` as a raw pointer.
pub(super) type Handle = *mut c_void;

/// Turns an `Arc` into a handle. [`take_back`] releases the handle.
pub(super) fn into_handle<T>(value: Arc<T>) -> Handle {
    Arc::into_raw(value).cast_mut().cast()
}

/// Returns a new reference to a handle's object.
///
/// # Safety
/// The handle must come from [`into_handle`] with the same type and must not have been passed to
/// [`take_back`].
pub(super) unsafe fn lend<T>(handle: Handle) -> Arc<T> {
    // SAFETY: required from the caller. The reference count is incremented first, so the handle remains
    // valid.
    unsafe {
        Arc::increment_strong_count(handle.cast::<T>());
        Arc::from_raw(handle.cast::<T>())
    }
}

/// Turns a handle back into its `Arc`.
///
/// # Safety
/// As for [`lend`]; the handle must not be used afterwards.
pub(super) unsafe fn take_back<T>(handle: Handle) -> Arc<T> {
    // SAFETY: required from the caller.
    unsafe { Arc::from_raw(handle.cast::<T>()) }
}

/// Copies octets from C.
///
/// # Safety
/// `octets` must be null or point to `length` octets.
pub(super) unsafe fn copied(octets: *const u8, length: c_int) -> Vec<u8> {
    if octets.is_null() || length <= 0 {
        return Vec::new();
    }
    // SAFETY: required from the caller.
    unsafe { std::slice::from_raw_parts(octets, length as usize) }.to_vec()
}

/// Writes a result for C.
///
/// # Safety
/// `place` must be valid for writes.
pub(super) unsafe fn put<T>(place: *mut T, value: T) {
    // SAFETY: required from the caller. C's pointers may be unaligned.
    unsafe { place.write_unaligned(value) }
}

/// Returns the error code of a result; 0 for success.
pub(super) fn code(result: Result<(), Code>) -> Code {
    result.err().unwrap_or(0)
}

/// C's `FDBKeyValue`, which FoundationDB's header packs with an alignment of four octets.
#[derive(Debug, Clone, Copy)]
#[repr(C, packed(4))]
pub(crate) struct RawPair {
    key: *const u8,
    key_length: c_int,
    value: *const u8,
    value_length: c_int,
}

// SAFETY: the pointers refer to vectors that are stored beside this value and never change.
unsafe impl Send for RawPair {}
// SAFETY: as above.
unsafe impl Sync for RawPair {}

impl RawPair {
    /// Creates a pair that points to `key` and `value`. The pair is valid as long as the octets of `key` and
    /// `value` do not move.
    pub(crate) fn new(key: &[u8], value: &[u8]) -> Self {
        let length = |octets: &[u8]| c_int::try_from(octets.len()).expect("the length fits into a C int");
        Self {
            key: key.as_ptr(),
            key_length: length(key),
            value: value.as_ptr(),
            value_length: length(value),
        }
    }
}
