//! C functions for transactions.

use std::ffi::c_int;
use std::sync::Arc;

use sterna_fdb_server::errors::{self, Code};
use sterna_fdb_server::protocol::{Limits, Mutation};

use super::future::future_handle;
use super::types::{Handle, code, copied, lend, take_back};
use crate::future::Future;
use crate::transaction::Transaction;

/// # Safety
/// `handle` must be a transaction's handle.
unsafe fn transaction(handle: Handle) -> Arc<Transaction> {
    // SAFETY: required from the caller.
    unsafe { lend(handle) }
}

/// # Safety
/// Each pointer must be valid for its length.
unsafe fn pair(one: (*const u8, c_int), other: (*const u8, c_int)) -> (Vec<u8>, Vec<u8>) {
    // SAFETY: required from the caller.
    unsafe { (copied(one.0, one.1), copied(other.0, other.1)) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn fdb_transaction_destroy(tr: Handle) {
    // SAFETY: a transaction's handle, which is not used afterwards.
    unsafe { take_back::<Transaction>(tr) }.destroy();
}

#[unsafe(no_mangle)]
unsafe extern "C" fn fdb_transaction_set_option(tr: Handle, option: u32, _: *const u8, _: c_int) -> Code {
    // SAFETY: a transaction's handle.
    code(unsafe { transaction(tr) }.set_option(option))
}

#[unsafe(no_mangle)]
unsafe extern "C" fn fdb_transaction_set_read_version(tr: Handle, version: i64) {
    // SAFETY: a transaction's handle.
    unsafe { transaction(tr) }.set_read_version(version);
}

#[unsafe(no_mangle)]
unsafe extern "C" fn fdb_transaction_get_read_version(tr: Handle) -> Handle {
    // SAFETY: a transaction's handle.
    future_handle(unsafe { transaction(tr) }.read_version())
}

#[unsafe(no_mangle)]
unsafe extern "C" fn fdb_transaction_get(
    tr: Handle,
    key: *const u8,
    length: c_int,
    snapshot: c_int,
) -> Handle {
    // SAFETY: a transaction's handle, and valid pointers with their lengths.
    let (transaction, key) = unsafe { (transaction(tr), copied(key, length)) };
    future_handle(transaction.get(key, snapshot != 0))
}

#[unsafe(no_mangle)]
unsafe extern "C" fn fdb_transaction_get_range(
    tr: Handle,
    begin: *const u8,
    begin_length: c_int,
    begin_or_equal: c_int,
    begin_offset: c_int,
    end: *const u8,
    end_length: c_int,
    end_or_equal: c_int,
    end_offset: c_int,
    limit: c_int,
    target_octets: c_int,
    mode: c_int,
    _iteration: c_int,
    snapshot: c_int,
    reverse: c_int,
) -> Handle {
    // SAFETY: a transaction's handle.
    let transaction = unsafe { transaction(tr) };
    // SAFETY: valid pointers with their lengths.
    let (begin, end) = unsafe { pair((begin, begin_length), (end, end_length)) };
    if [begin_or_equal, begin_offset, end_or_equal, end_offset] != [0, 1, 0, 1] {
        return unsupported();
    }
    if mode == 0 && limit == 0 {
        return future_handle(Future::failing(errors::EXACT_MODE_WITHOUT_LIMITS));
    }
    let or_any = |limit: c_int| if limit > 0 { limit as usize } else { usize::MAX };
    let limits = Limits { pairs: or_any(limit), octets: or_any(target_octets), reverse: reverse != 0 };
    future_handle(transaction.get_range((begin, end), limits, snapshot != 0))
}

#[unsafe(no_mangle)]
unsafe extern "C" fn fdb_transaction_set(
    tr: Handle,
    key: *const u8,
    key_length: c_int,
    value: *const u8,
    value_length: c_int,
) {
    // SAFETY: a transaction's handle, and valid pointers with their lengths.
    let (transaction, (key, value)) =
        unsafe { (transaction(tr), pair((key, key_length), (value, value_length))) };
    transaction.write(Mutation::Set(key, value));
}

#[unsafe(no_mangle)]
unsafe extern "C" fn fdb_transaction_atomic_op(
    tr: Handle,
    key: *const u8,
    key_length: c_int,
    operand: *const u8,
    operand_length: c_int,
    operation: u32,
) {
    // SAFETY: a transaction's handle, and valid pointers with their lengths.
    let (transaction, (key, operand)) =
        unsafe { (transaction(tr), pair((key, key_length), (operand, operand_length))) };
    transaction.atomic(key, operand, operation);
}

#[unsafe(no_mangle)]
unsafe extern "C" fn fdb_transaction_clear(tr: Handle, key: *const u8, length: c_int) {
    // SAFETY: a transaction's handle, and valid pointers with their lengths.
    let (transaction, key) = unsafe { (transaction(tr), copied(key, length)) };
    transaction.write(Mutation::Clear(key));
}

#[unsafe(no_mangle)]
unsafe extern "C" fn fdb_transaction_clear_range(
    tr: Handle,
    begin: *const u8,
    begin_length: c_int,
    end: *const u8,
    end_length: c_int,
) {
    // SAFETY: a transaction's handle, and valid pointers with their lengths.
    let (transaction, range) = unsafe { (transaction(tr), pair((begin, begin_length), (end, end_length))) };
    transaction.write(Mutation::ClearRange(range));
}

#[unsafe(no_mangle)]
unsafe extern "C" fn fdb_transaction_watch(tr: Handle, key: *const u8, length: c_int) -> Handle {
    // SAFETY: a transaction's handle, and valid pointers with their lengths.
    let (transaction, key) = unsafe { (transaction(tr), copied(key, length)) };
    future_handle(transaction.watch(key))
}

#[unsafe(no_mangle)]
unsafe extern "C" fn fdb_transaction_add_conflict_range(
    tr: Handle,
    begin: *const u8,
    begin_length: c_int,
    end: *const u8,
    end_length: c_int,
    kind: u32,
) -> Code {
    // SAFETY: a transaction's handle, and valid pointers with their lengths.
    let (transaction, range) = unsafe { (transaction(tr), pair((begin, begin_length), (end, end_length))) };
    if range.0 > range.1 {
        return errors::INVERTED_RANGE;
    }
    match kind {
        0 | 1 => transaction.add_conflict(range, kind == 1),
        _ => return errors::CLIENT_INVALID_OPERATION,
    }
    0
}

#[unsafe(no_mangle)]
unsafe extern "C" fn fdb_transaction_commit(tr: Handle) -> Handle {
    // SAFETY: a transaction's handle.
    future_handle(unsafe { transaction(tr) }.commit())
}

#[unsafe(no_mangle)]
unsafe extern "C" fn fdb_transaction_get_versionstamp(tr: Handle) -> Handle {
    // SAFETY: a transaction's handle.
    future_handle(unsafe { transaction(tr) }.versionstamp())
}

// The bindings link to the following functions, but Sterna does not call them. They all fail with
// `unsupported_operation`, or abort if they return nothing.

fn unsupported() -> Handle {
    future_handle(Future::failing(errors::UNSUPPORTED_OPERATION))
}

#[unsafe(no_mangle)]
extern "C" fn fdb_transaction_get_addresses_for_key(_: Handle, _: *const u8, _: c_int) -> Handle {
    unsupported()
}

#[unsafe(no_mangle)]
extern "C" fn fdb_transaction_get_estimated_range_size_bytes(
    _: Handle,
    _: *const u8,
    _: c_int,
    _: *const u8,
    _: c_int,
) -> Handle {
    unsupported()
}

#[unsafe(no_mangle)]
extern "C" fn fdb_transaction_get_range_split_points(
    _: Handle,
    _: *const u8,
    _: c_int,
    _: *const u8,
    _: c_int,
    _: i64,
) -> Handle {
    unsupported()
}

#[unsafe(no_mangle)]
extern "C" fn fdb_transaction_get_mapped_range(
    _: Handle,
    _: *const u8,
    _: c_int,
    _: c_int,
    _: c_int,
    _: *const u8,
    _: c_int,
    _: c_int,
    _: c_int,
    _: *const u8,
    _: c_int,
    _: c_int,
    _: c_int,
    _: c_int,
    _: c_int,
    _: c_int,
    _: c_int,
) -> Handle {
    unsupported()
}

#[unsafe(no_mangle)]
extern "C" fn fdb_transaction_get_key(
    _: Handle,
    _: *const u8,
    _: c_int,
    _: c_int,
    _: c_int,
    _: c_int,
) -> Handle {
    unsupported()
}

#[unsafe(no_mangle)]
extern "C" fn fdb_transaction_get_approximate_size(_: Handle) -> Handle {
    unsupported()
}

#[unsafe(no_mangle)]
extern "C" fn fdb_transaction_on_error(_: Handle, _: Code) -> Handle {
    unsupported()
}

#[unsafe(no_mangle)]
extern "C" fn fdb_transaction_get_committed_version(_: Handle, _: *mut i64) -> Code {
    errors::UNSUPPORTED_OPERATION
}

#[unsafe(no_mangle)]
extern "C" fn fdb_transaction_cancel(_: Handle) {
    std::process::abort()
}

#[unsafe(no_mangle)]
extern "C" fn fdb_transaction_reset(_: Handle) {
    std::process::abort()
}
