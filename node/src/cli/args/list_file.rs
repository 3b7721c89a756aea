//! Arguments that `sterna account import` and `sterna alias import` share.

use std::path::PathBuf;

use clap::Args;
use encoding_rs::Encoding;
use sterna_storage_types::DomainName;

/// A file with accounts or aliases.
#[derive(Debug, Args)]
pub struct ListFileArgs {
    /// File to import; `-` reads standard input
    pub file: PathBuf,
    /// Domain to add to names that have no domain
    #[arg(long)]
    pub domain: Option<DomainName>,
    /// Encoding of a file that is neither UTF-8 nor UTF-16, such as windows-1252
    #[arg(long, value_name = "NAME", value_parser = encoding)]
    pub encoding: Option<&'static Encoding>,
    /// Show how the file is read and all invalid lines, and change nothing
    #[arg(long)]
    pub dry_run: bool,
}

pub(super) fn encoding(name: &str) -> Result<&'static Encoding, &'static str> {
    Encoding::for_label_no_replacement(name.as_bytes())
        .ok_or("expected a name such as windows-1252, macintosh or gbk")
}
