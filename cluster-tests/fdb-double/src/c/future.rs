//! C functions for futures.

use std::ffi::{c_char, c_int, c_void};
use std::sync::Arc;

use sterna_fdb_server::errors::{self, Code};

use super::types::{Handle, RawPair, into_handle, lend, put, take_back};
use crate::future::{Future, Output};

type Callback = Option<unsafe extern "C" fn(Handle, *mut c_void)>;

/// A registered callback with its arguments.
struct Waiter {
    function: unsafe extern "C" fn(Handle, *mut c_void),
    future: Handle,
    parameter: *mut c_void,
}

// SAFETY: a C caller that registers a callback allows the network thread to use that callback and its
// parameter.
unsafe impl Send for Waiter {}

impl Waiter {
    fn call(self) {
        // SAFETY: C registered this function with this parameter. The handle may have been destroyed
        // meanwhile, as with FoundationDB's own library: callbacks use it only as an identifier.
        unsafe { (self.function)(self.future, self.parameter) }
    }
}

/// Returns a handle of the future.
pub(super) fn future_handle(future: Arc<Future>) -> Handle {
    into_handle(future)
}

#[unsafe(no_mangle)]
unsafe extern "C" fn fdb_future_destroy(future: Handle) {
    // SAFETY: a future's handle, which is not used afterwards.
    unsafe { take_back::<Future>(future) }.cancel();
}

#[unsafe(no_mangle)]
unsafe extern "C" fn fdb_future_is_ready(future: Handle) -> c_int {
    // SAFETY: a future's handle.
    unsafe { lend::<Future>(future) }.result().is_some().into()
}

#[unsafe(no_mangle)]
unsafe extern "C" fn fdb_future_set_callback(
    future: Handle,
    callback: Callback,
    parameter: *mut c_void,
) -> Code {
    let Some(function) = callback else { return errors::CLIENT_INVALID_OPERATION };
    let waiter = Waiter { function, future, parameter };
    // SAFETY: a future's handle.
    unsafe { lend::<Future>(future) }.call(Box::new(move || waiter.call()));
    0
}

/// Reads a future's result. The result does not move while the future exists, so `read` may return
/// pointers into the result to the C caller.
///
/// # Safety
/// `future` must be a future's handle.
unsafe fn with(future: Handle, read: impl FnOnce(&Output) -> bool) -> Code {
    // SAFETY: required from the caller.
    match unsafe { lend::<Future>(future) }.result() {
        Some(Ok(output)) if read(output) => 0,
        Some(Err(code)) => *code,
        // The future has no result yet, or its result has a different type.
        Some(Ok(_)) | None => errors::CLIENT_INVALID_OPERATION,
    }
}

fn length(octets: &[u8]) -> c_int {
    c_int::try_from(octets.len()).expect("the length fits into a C int")
}

#[unsafe(no_mangle)]
unsafe extern "C" fn fdb_future_get_error(future: Handle) -> Code {
    // SAFETY: a future's handle.
    unsafe { with(future, |_| true) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn fdb_future_get_int64(future: Handle, out: *mut i64) -> Code {
    let read = |output: &Output| {
        let Output::Number(number) = output else { return false };
        // SAFETY: C passes a pointer for the result.
        unsafe { put(out, *number) };
        true
    };
    // SAFETY: a future's handle.
    unsafe { with(future, read) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn fdb_future_get_key(future: Handle, key: *mut *const u8, size: *mut c_int) -> Code {
    let read = |output: &Output| {
        let Output::Key(octets) = output else { return false };
        // SAFETY: C passes pointers for the results.
        unsafe {
            put(key, octets.as_ptr());
            put(size, length(octets));
        }
        true
    };
    // SAFETY: a future's handle.
    unsafe { with(future, read) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn fdb_future_get_value(
    future: Handle,
    present: *mut c_int,
    value: *mut *const u8,
    size: *mut c_int,
) -> Code {
    let read = |output: &Output| {
        let Output::Value(found) = output else { return false };
        let octets = found.as_deref().unwrap_or_default();
        // SAFETY: C passes pointers for the results.
        unsafe {
            put(present, found.is_some().into());
            put(value, octets.as_ptr());
            put(size, length(octets));
        }
        true
    };
    // SAFETY: a future's handle.
    unsafe { with(future, read) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn fdb_future_get_keyvalue_array(
    future: Handle,
    pairs: *mut *const RawPair,
    count: *mut c_int,
    more: *mut c_int,
) -> Code {
    let read = |output: &Output| {
        let Output::Pairs { raw, more: has_more, .. } = output else { return false };
        // SAFETY: C passes pointers for the results.
        unsafe {
            put(pairs, raw.as_ptr());
            put(count, c_int::try_from(raw.len()).expect("the count fits into a C int"));
            put(more, (*has_more).into());
        }
        true
    };
    // SAFETY: a future's handle.
    unsafe { with(future, read) }
}

// The double never returns results of the following types, because the functions that would produce them fail
// with `unsupported_operation`.

#[unsafe(no_mangle)]
extern "C" fn fdb_future_get_key_array(_: Handle, _: *mut *const c_void, _: *mut c_int) -> Code {
    errors::UNSUPPORTED_OPERATION
}

#[unsafe(no_mangle)]
extern "C" fn fdb_future_get_string_array(_: Handle, _: *mut *mut *const c_char, _: *mut c_int) -> Code {
    errors::UNSUPPORTED_OPERATION
}

#[unsafe(no_mangle)]
extern "C" fn fdb_future_get_mappedkeyvalue_array(
    _: Handle,
    _: *mut *const c_void,
    _: *mut c_int,
    _: *mut c_int,
) -> Code {
    errors::UNSUPPORTED_OPERATION
}
