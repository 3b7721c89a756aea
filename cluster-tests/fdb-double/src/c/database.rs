//! C functions for databases.

use std::ffi::{CStr, OsStr, c_char, c_int};
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::sync::Arc;

use sterna_fdb_server::errors::{self, Code};
use sterna_fdb_server::protocol::Request;

use super::future::future_handle;
use super::types::{Handle, into_handle, lend, put, take_back};
use crate::database::Database;
use crate::future::Future;
use crate::transaction::Transaction;

#[unsafe(no_mangle)]
unsafe extern "C" fn fdb_create_database(cluster_file: *const c_char, out: *mut Handle) -> Code {
    let name = if cluster_file.is_null() {
        None
    } else {
        // SAFETY: C passes a string terminated by NUL.
        Some(unsafe { CStr::from_ptr(cluster_file) }.to_bytes().to_vec())
    };
    let file = name.as_deref().map(|name| Path::new(OsStr::from_bytes(name)));
    match Database::open(file) {
        Ok(database) => {
            // SAFETY: C passes a pointer for the result.
            unsafe { put(out, into_handle(database)) };
            0
        }
        Err(code) => code,
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn fdb_database_destroy(database: Handle) {
    // SAFETY: a database's handle, which is not used afterwards.
    unsafe { take_back::<Database>(database) }.close();
}

#[unsafe(no_mangle)]
extern "C" fn fdb_database_set_option(_: Handle, option: u32, _: *const u8, _: c_int) -> Code {
    const MAX_WATCHES: u32 = 20;
    if option == MAX_WATCHES { 0 } else { errors::UNSUPPORTED_OPERATION }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn fdb_database_create_transaction(database: Handle, out: *mut Handle) -> Code {
    // SAFETY: a database's handle.
    let database: Arc<Database> = unsafe { lend(database) };

    // SAFETY: C passes a pointer for the result.
    unsafe { put(out, into_handle(Transaction::new(database))) };
    0
}

#[unsafe(no_mangle)]
extern "C" fn fdb_database_get_main_thread_busyness(_: Handle) -> f64 {
    0.0
}

#[unsafe(no_mangle)]
unsafe extern "C" fn fdb_database_get_client_status(database: Handle) -> Handle {
    let future = Future::new();
    // SAFETY: a database's handle.
    unsafe { lend::<Database>(database) }.ask(&Request::Status, &future);
    future_handle(future)
}
