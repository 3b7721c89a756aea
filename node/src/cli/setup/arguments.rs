//! Arguments of `sterna setup`.

use std::path::PathBuf;

use clap::Args;
use sterna_node_api::TypedAddress;
use sterna_storage_types::DomainName;

use crate::cli::password::PasswordSource;

/// `sterna setup`
#[derive(Debug, Args)]
pub struct SetupArgs {
    /// Domain of your addresses, such as example.org
    #[arg(long)]
    pub domain: Option<DomainName>,
    /// Address of the administrator. The administrator of the first domain administers the whole server
    #[arg(long, value_name = "ADDRESS")]
    pub admin: Option<TypedAddress>,
    /// Create that account and its role without a question, although they may have been taken away since an earlier run
    #[arg(long, requires = "admin")]
    pub grant_admin: bool,
    /// Name of this machine in DNS. Default: its host name if that is in the domain, else mail.DOMAIN
    #[arg(long, value_name = "NAME")]
    pub host_name: Option<DomainName>,
    /// Accept the terms of service of the certificate authority without a question
    #[arg(long)]
    pub accept_terms: bool,
    /// ACME directory of the certificate authority. Default: that of Let's Encrypt
    #[arg(long, value_name = "URL")]
    pub acme_directory: Option<String>,
    /// PEM file with CA certificates to trust for that directory, and in the checks of `sterna doctor`
    #[arg(long, value_name = "FILE", requires = "acme_directory")]
    pub acme_authority: Option<PathBuf>,
    /// Order no certificate: the server uses a self-signed one
    #[arg(long, conflicts_with_all = ["accept_terms", "acme_directory"])]
    pub no_acme: bool,
    /// Use the block lists of Spamhaus. By its terms they are free only for small, non-commercial use
    #[arg(long)]
    pub block_lists: bool,
    /// Use the rspamd at this address, or fail unless one runs here. By default setup uses or installs one here
    #[arg(long, value_name = "ADDRESS")]
    pub rspamd: Option<Option<String>>,
    /// Neither install nor use rspamd
    #[arg(long, conflicts_with = "rspamd")]
    pub no_rspamd: bool,
    /// Use the ClamAV at this address, or fail unless one runs here. By default setup uses or installs one here
    #[arg(long, value_name = "ADDRESS")]
    pub clamd: Option<Option<String>>,
    /// Neither install nor use ClamAV
    #[arg(long, conflicts_with = "clamd")]
    pub no_clamd: bool,
    /// Run the checks and show the steps, but change nothing
    #[arg(long)]
    pub dry_run: bool,
    /// How the administrator gets a password. Without a terminal the default is a link.
    #[command(flatten)]
    pub password: PasswordSource,
}
