//! The generated pages in `docs/reference`. Each test generates one page from the code, and either compares
//! the page with its file or writes the file:
//!
//! ```sh
//! STERNA_WRITE_REFERENCE=1 cargo test --workspace reference_page
//! ```
//!
//! Reading order: `page` (comparing and writing), `settings`, `commands`, `api`, `metrics`, `replies`. Then `source`,
//! `subject` and `value`, on which `limits` and `log` build.

mod api;
mod commands;
mod limits;
mod log;
mod metrics;
mod page;
mod replies;
mod settings;
mod source;
mod subject;
mod value;
