//! The tables of the mail filter scripts of accounts and domains.

use sterna_storage_kv::table::facts::whole_value;
use sterna_storage_kv::table::{Fates, Prefix, Text};
use sterna_storage_kv::{fates, key_part, tables};
use sterna_storage_types::{AccountId, DomainId, Result};

use super::facts;
use crate::model::{ScriptOwner, ScriptStage};
use crate::records::{ActiveScriptRecord, ScriptRecord};

const OF_ACCOUNT: Fates = fates! {
    backup: Copied, migration: Copied, restore: By("AccountRestore::restore_scripts"), merge: Reported(facts::script),
    deletion: Cleared, undelete: Kept, rename: Kept, export: Mail,
    rotation: Plain,
};

key_part!(ScriptStage { Before, After });

tables! {
    /// A script of an account.
    pub(crate) SCRIPTS_OF_ACCOUNTS: ScriptRecord {
        key: [b"df", account: AccountId, name: Text],
        database: Config, stripe: Subspace, owner: Account,
        merge: Applied(facts::script),
        ..OF_ACCOUNT
    }
    /// The script that filters an account's mail. An account that is undeleted as suspended has none.
    pub(crate) ACTIVE_ACCOUNT_SCRIPTS: ActiveScriptRecord {
        key: [b"dF", account: AccountId],
        database: Config, stripe: Subspace, owner: Account,
        merge: Applied(whole_value), undelete: By("Directory::reopen"),
        ..OF_ACCOUNT
    }
    /// A script of a domain.
    pub(crate) SCRIPTS_OF_DOMAINS: ScriptRecord {
        key: [b"de", domain: DomainId, name: Text],
        database: Config, stripe: Subspace, owner: Domain,
        restore: Unaffected, export: Reported("a file of the directory has no scripts"),
        ..OF_ACCOUNT
    }
    /// The script that runs before or after those of a domain's accounts.
    pub(crate) ACTIVE_DOMAIN_SCRIPTS: ActiveScriptRecord {
        key: [b"dE", domain: DomainId, stage: ScriptStage],
        database: Config, stripe: Subspace, owner: Domain,
        restore: Unaffected, merge: Reported(whole_value), export: Reported("a file of the directory has no scripts"),
        ..OF_ACCOUNT
    }
}

/// Begins the keys of the scripts of an account or domain.
pub(crate) fn scripts_of(owner: ScriptOwner) -> Prefix<(Text,), ScriptRecord> {
    match owner {
        ScriptOwner::Account(account) => SCRIPTS_OF_ACCOUNTS.of(account),
        ScriptOwner::Domain(domain) => SCRIPTS_OF_DOMAINS.of(domain),
    }
}

/// Returns the name in the key of a script.
pub(crate) fn script_name(owner: ScriptOwner, key: &[u8]) -> Result<String> {
    Ok(match owner {
        ScriptOwner::Account(_) => SCRIPTS_OF_ACCOUNTS.parse(key)?.1,
        ScriptOwner::Domain(_) => SCRIPTS_OF_DOMAINS.parse(key)?.1,
    })
}
