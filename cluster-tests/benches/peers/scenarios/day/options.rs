//! The options of the day, and the file that describes a server by address.

use std::net::Ipv4Addr;
use std::path::PathBuf;

use anyhow::{Context as _, Result, bail, ensure};
use serde::Deserialize;

use super::company::DOMAIN_ACCOUNTS;

/// A kind of installation, with its load.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    One,
    /// One server, without JMAP. Other servers have only this form.
    Plain,
    Voters,
    FoundationDb,
}

impl Form {
    const ALL: [Self; 4] = [Self::One, Self::Plain, Self::Voters, Self::FoundationDb];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::One => "one",
            Self::Plain => "plain",
            Self::Voters => "voters",
            Self::FoundationDb => "foundationdb",
        }
    }
}

/// A running server on 127.0.0.1, with the accounts of the company and no mail.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Target {
    /// Its name in the report.
    pub(super) name: String,
    pub(super) mx: u16,
    pub(super) submissions: u16,
    pub(super) imaps: u16,
    /// Address and login name of an account. `{user}` and `{domain}` stand for their numbers.
    pub(super) address: String,
    pub(super) password: String,
    /// Processes that count, with their descendants, for its CPU time.
    pub(super) pids: Vec<u32>,
    /// Port on which it expects a name server.
    pub(super) dns: u16,
    /// Port to which it sends all mail for other domains.
    pub(super) sink: u16,
    /// Address of that port, for a server that refuses to send to 127.0.0.1. It must be one of this host.
    pub(super) sink_address: Option<Ipv4Addr>,
}

/// See [`crate::options::USAGE`].
#[derive(Debug, Clone)]
pub(crate) struct DayOptions {
    pub(super) forms: Vec<Form>,
    pub(crate) frontends: usize,
    pub(crate) accounts: usize,
    pub(crate) pace: f64,
    pub(super) target: Option<Target>,
    pub(super) store: Option<PathBuf>,
    pub(super) messages: u64,
    /// Number of messages at which compaction is measured.
    pub(super) compaction_messages: u64,
    pub(super) fill_seconds: f64,
    pub(super) memory_mib: u64,
}

impl Default for DayOptions {
    fn default() -> Self {
        Self {
            forms: Form::ALL.into(),
            frontends: 2,
            accounts: 10_000,
            pace: 1.0,
            target: None,
            store: None,
            messages: 5_000_000,
            compaction_messages: 2_400_000,
            fill_seconds: f64::INFINITY,
            memory_mib: 1_024,
        }
    }
}

impl DayOptions {
    /// The names of the options. Each takes a value.
    pub(crate) const NAMES: [&str; 9] = [
        "--forms",
        "--frontends",
        "--company",
        "--pace",
        "--target",
        "--store",
        "--messages",
        "--fill-seconds",
        "--memory",
    ];

    /// Sets one of [`Self::NAMES`].
    pub(crate) fn set(&mut self, name: &str, value: &str) -> Result<()> {
        let form = |name| Form::ALL.into_iter().find(|form| form.name() == name).context("unknown form");
        match name {
            "--forms" => self.forms = value.split(',').map(form).collect::<Result<_>>()?,
            "--frontends" => self.frontends = value.parse()?,
            "--company" => self.accounts = value.parse()?,
            "--pace" => self.pace = value.parse()?,
            "--target" => self.target = Some(serde_json::from_slice(&std::fs::read(value)?)?),
            "--store" => self.store = Some(std::path::absolute(value)?),
            "--messages" => self.messages = value.parse()?,
            "--fill-seconds" => self.fill_seconds = value.parse()?,
            "--memory" => self.memory_mib = value.parse()?,
            _ => bail!("unknown option"),
        }
        ensure!(
            self.accounts > 0 && self.accounts.is_multiple_of(DOMAIN_ACCOUNTS),
            "no multiple of {DOMAIN_ACCOUNTS}"
        );
        Ok(())
    }

    /// Sets the sizes of `--quick`.
    pub(crate) fn shrink(&mut self) {
        self.accounts = 2 * DOMAIN_ACCOUNTS;
        self.messages = 30_000;
        self.compaction_messages = 30_000;
    }
}
