//! Opens the files with lists and documents that commands take.

use std::fs::File;
use std::io::{self, Cursor, Read};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, anyhow};
use clap::Args;
use encoding_rs::Encoding;
use serde::de::DeserializeOwned;
use sterna_gateway_message::documents::DOCUMENT_OCTETS;
use sterna_node_api::TypedAddress;
use sterna_node_config::toml_text;
use sterna_node_import::directory_files::account_line;
use sterna_node_import::directory_files::address_file::{self, AddressFile, ListEntry, ListKind};
use sterna_node_import::directory_files::workbook::{self, SheetTable, WORKBOOK_START_OCTETS};
use sterna_storage_types::DomainName;

use crate::cli::api_commands::ApiCommands;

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

pub(in crate::cli) fn encoding(name: &str) -> Result<&'static Encoding, &'static str> {
    Encoding::for_label_no_replacement(name.as_bytes())
        .ok_or("expected a name such as windows-1252, macintosh or gbk")
}

impl ApiCommands {
    /// Opens a file, or standard input for `-`. A workbook is converted to CSV.
    pub(in crate::cli) fn open_list(&self, file: &Path) -> anyhow::Result<Box<dyn Read>> {
        let mut input = open(file)?;
        let mut octets = Vec::new();
        (&mut input).take(WORKBOOK_START_OCTETS as u64).read_to_end(&mut octets)?;
        if !workbook::is_workbook(&octets) {
            return Ok(Box::new(Cursor::new(octets).chain(input)));
        }
        input.take(DOCUMENT_OCTETS).read_to_end(&mut octets)?;
        let SheetTable { csv, warning } = workbook::convert(&octets)?;
        warning.iter().try_for_each(|warning| self.output.warn(warning))?;
        Ok(Box::new(Cursor::new(csv)))
    }

    /// Reads a file with addresses, all of which must be valid.
    pub(super) fn read_addresses(&self, file: &Path) -> anyhow::Result<Vec<TypedAddress>> {
        let parse = |ListEntry { line, text }: ListEntry| {
            account_line::address(&text).map_err(|error| anyhow::anyhow!("line {line}: {error}"))
        };
        self.read_list(file, ListKind::Members)?.into_iter().map(parse).collect()
    }

    /// Reads a file with addresses, and warns of the lines that it skips.
    pub(in crate::cli) fn read_list(&self, file: &Path, kind: ListKind) -> anyhow::Result<Vec<ListEntry>> {
        let AddressFile { entries, warnings } = address_file::read(self.open_list(file)?, kind)?;
        warnings.iter().try_for_each(|warning| self.output.warn(warning))?;
        Ok(entries)
    }
}

/// Opens a file, or standard input for `-`.
pub(in crate::cli) fn open(file: &Path) -> anyhow::Result<Box<dyn Read>> {
    match file.to_str() {
        Some("-") => Ok(Box::new(io::stdin().lock())),
        _ => Ok(Box::new(File::open(file).with_context(|| format!("opening {}", file.display()))?)),
    }
}

/// Parses TOML or JSON. An error quotes no line, and no value in a wrong place: either may be a password.
pub(in crate::cli) fn parse_document<T: DeserializeOwned>(text: &str) -> anyhow::Result<T> {
    let parsed = match text.trim_start().starts_with('{') {
        true => serde_json::from_str(text).map_err(|error| error.to_string()),
        false => toml_text::parse(text).map_err(|error| {
            let before = text.bytes().take(error.span().map_or(0, |span| span.start));
            let line = 1 + before.filter(|octet| *octet == b'\n').count();
            format!("{} at line {line}", error.message().trim_end())
        }),
    };
    parsed.map_err(|cause| match cause.rsplit_once(", expected ") {
        Some((found, wanted)) if found.starts_with("invalid ") => anyhow!("expected {wanted}"),
        _ => anyhow!(cause),
    })
}
