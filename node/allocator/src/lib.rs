//! jemalloc, with settings that limit how much freed memory it keeps (`docs/develop/decisions.md#jemalloc`).

use std::ffi::c_char;

pub use tikv_jemallocator::Jemalloc;

/// jemalloc reads this before the first allocation. The variable `_RJEM_MALLOC_CONF` overrides it.
// SAFETY: jemalloc defines this symbol weakly, for programs to replace. It expects a pointer to a C string.
#[unsafe(export_name = "_rjem_malloc_conf")]
#[used]
static mut SETTINGS: *const c_char = c"narenas:8,dirty_decay_ms:1000".as_ptr();
