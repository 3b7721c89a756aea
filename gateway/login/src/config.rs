//! The settings of logins.

use std::time::Duration;

use sterna_gateway_net::ip_network::Network;

use super::identity_provider::IdentityProviderConfig;
use super::ldap::LdapConfig;
use super::password::HashCost;
use super::sasl::Mechanisms;
use super::sql::SqlConfig;

/// Login settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LoginConfig {
    /// Networks in which many users share one address, for example behind a webmail server or load balancer.
    /// Failures from these networks are counted only per login name, not per source.
    pub shared_sources: Vec<Network>,
    /// Memory per password hash, in KiB.
    pub hash_memory_kib: u32,
    /// Number of passes over the memory per password hash (argon2 `t`).
    pub hash_passes: u32,
    /// Threads for hashing; limited to the number of cores.
    pub hash_threads: usize,
    /// How long a password waits for its turn to be hashed.
    pub queue_timeout: Duration,
    /// How long after its last use a correct password is accepted without being hashed again.
    pub cache_idle: Duration,
    /// LDAP directories that check passwords. They are used for accounts with no password stored in Sterna.
    pub ldap: Vec<LdapConfig>,
    /// SQL databases that hold password hashes. They are used for accounts with no password stored in Sterna.
    pub sql: Vec<SqlConfig>,
    /// Identity providers for logins by token.
    pub identity_providers: Vec<IdentityProviderConfig>,
    /// Whether SCRAM keys are stored. If so, SCRAM is offered once keys exist for all passwords.
    pub scram: bool,
    /// Whether a hint (a few bits of a hash) is stored for each password. During an attack, passwords that
    /// match their hint are checked first.
    pub stored_hints: bool,
    /// How long access that derives from a directory lasts after that has last confirmed the user.
    pub confirmation_lifetime: Duration,
}

impl LoginConfig {
    /// Returns the SASL mechanisms that work with these settings, regardless of the accounts in the
    /// directory.
    pub fn mechanisms(&self) -> Mechanisms {
        match self.identity_providers.iter().any(IdentityProviderConfig::serves_mail_programs) {
            true => Mechanisms::PASSWORDS_AND_TOKENS,
            false => Mechanisms::PASSWORDS,
        }
    }

    pub(crate) fn hash_cost(&self) -> HashCost {
        HashCost { memory_kib: self.hash_memory_kib, passes: self.hash_passes }
    }
}

impl Default for LoginConfig {
    fn default() -> Self {
        let cost = HashCost::default();
        Self {
            shared_sources: Vec::new(),
            hash_memory_kib: cost.memory_kib,
            hash_passes: cost.passes,
            hash_threads: 64,
            queue_timeout: Duration::from_secs(60),
            cache_idle: Duration::from_secs(60 * 60),
            ldap: Vec::new(),
            sql: Vec::new(),
            identity_providers: Vec::new(),
            scram: true,
            stored_hints: false,
            confirmation_lifetime: Duration::from_secs(30 * 24 * 60 * 60),
        }
    }
}
