//! The files of the console.

/// A file that the browser loads.
pub(super) struct File {
    /// Path below `/console/`.
    pub(super) path: &'static str,
    pub(super) content: &'static [u8],
}

/// All scripts, style sheets and images in `assets`, as `build.rs` has listed them.
pub(super) const FILES: &[File] = &include!(concat!(env!("OUT_DIR"), "/console_files.rs"));

/// The page that the browser loads first.
pub(super) const INDEX: &[u8] = include_bytes!("assets/index.html");
