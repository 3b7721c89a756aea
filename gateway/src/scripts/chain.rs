//! Runs the scripts that filter one recipient's mail, and looks up the data that the scripts ask for.

use std::sync::Arc;

use sterna_storage::directory::{Account, Directory, DomainScripts, FilterScript};
use sterna_storage::kv::{Database, idempotency};
use sterna_storage::types::{AccountId, DomainId, OperationId};
use sterna_storage::{Error, Result};

use crate::limits::{SIEVE_LIST_VALUES, SIEVE_QUESTIONS};
use crate::message::address;
use crate::sieve::{
    Action, AddressList, Answers, ChainOutcome, DuplicateKey, Facts, ListQuery, PendingQuestion, Question,
    Script, ScriptError, ScriptResult, run,
};

/// The active scripts for one recipient.
pub(super) struct ActiveScripts {
    own: Option<Arc<FilterScript>>,
    domain: Arc<DomainScripts>,
}

/// One active script.
#[derive(Clone, Copy)]
pub(super) struct ActiveScript<'s> {
    pub(super) script: &'s FilterScript,
    /// Whether the script belongs to the domain and not to the account.
    pub(super) is_of_domain: bool,
}

impl ActiveScripts {
    pub(super) async fn read(directory: &Directory, account: AccountId, domain: DomainId) -> Result<Self> {
        let own = directory.active_script(account).await?;
        Ok(Self { own, domain: directory.domain_scripts(domain).await? })
    }

    /// Returns the scripts in the order in which they run.
    pub(super) fn in_order(&self) -> Vec<ActiveScript<'_>> {
        let of_domain = |script| ActiveScript { script, is_of_domain: true };
        let own = self.own.as_deref().map(|script| ActiveScript { script, is_of_domain: false });
        let (before, after) = (self.domain.before.as_ref(), self.domain.after.as_ref());
        before.map(of_domain).into_iter().chain(own).chain(after.map(of_domain)).collect()
    }
}

/// A run of all scripts for one recipient. If a script fails, the chain may run again and leave that script
/// out.
pub(super) struct ScriptChain {
    scripts: Vec<std::result::Result<Script, ScriptError>>,
    answers: Answers,
    /// Number of lookups (`Question`) that each script has requested.
    questions: Vec<usize>,
}

impl ScriptChain {
    pub(super) fn new(scripts: &[ActiveScript<'_>]) -> Self {
        let parsed = scripts.iter().map(|one| Script::parse(&one.script.text)).collect();
        Self { scripts: parsed, answers: Answers::default(), questions: vec![0; scripts.len()] }
    }

    /// Marks a script as failed because it requested `action`, which cannot be carried out.
    pub(super) fn fail(&mut self, ran: &ChainOutcome, action: &Action, reason: String) {
        let error = ScriptError::new(1, reason);
        let wanted =
            |result: &ScriptResult| matches!(result, ScriptResult::Finished(all) if all.contains(action));
        match ran.results.iter().rposition(wanted) {
            Some(position) => self.scripts[position] = Err(error),
            None => self.scripts.fill_with(|| Err(error.clone())),
        }
    }
}

/// The stores that answer the lookups (`Question`) that scripts request.
pub(super) struct Lookups<'a> {
    pub(super) directory: &'a Directory,
    pub(super) database: &'a Database,
    pub(super) account: &'a Account,
}

impl Lookups<'_> {
    /// Runs the scripts. Returns an error only if a store fails.
    pub(super) async fn run(&self, chain: &mut ScriptChain, facts: &Facts<'_>) -> Result<ChainOutcome> {
        loop {
            let PendingQuestion { question, script } = match run(&chain.scripts, facts, &chain.answers) {
                Ok(outcome) => return Ok(outcome),
                Err(pending) => pending,
            };
            chain.questions[script] += 1;
            let answered = match chain.questions[script] > SIEVE_QUESTIONS {
                true => {
                    let reason =
                        format!("more than {SIEVE_QUESTIONS} lookups by include, duplicate and :list");
                    Err(ScriptError::new(1, reason))
                }
                false => self.answer(question, &mut chain.answers).await?,
            };
            if let Err(error) = answered {
                chain.scripts[script] = Err(error);
            }
        }
    }

    async fn answer(
        &self,
        question: Question,
        answers: &mut Answers,
    ) -> Result<std::result::Result<(), ScriptError>> {
        match question {
            Question::Duplicate(key) => {
                let known = self.is_known(duplicate(self.account.id, &key)).await?;
                answers.duplicates.insert(key, known);
            }
            Question::Listed(query) => {
                let found = self.find_listed(&query).await?;
                answers.listed.insert(query, found);
            }
            Question::Script { is_global, name } => {
                let text = match is_global {
                    true => self.directory.script(self.account.domain, &name).await?,
                    false => self.directory.script(self.account.id, &name).await?,
                };
                let script = match text.map(|text| Script::parse(&text)).transpose() {
                    Ok(script) => script.map(Arc::new),
                    Err(error) => {
                        let reason = format!("{} (in the included script {name:?})", error.reason);
                        return Ok(Err(ScriptError::new(error.line, reason)));
                    }
                };
                answers.scripts.insert((is_global, name), script);
            }
        }
        Ok(Ok(()))
    }

    /// Returns the first address among the values that is in the list.
    async fn find_listed(&self, query: &ListQuery) -> Result<Option<String>> {
        let addresses = query.values.iter().flat_map(|value| address::parse(value.as_bytes()));
        for address in addresses.filter_map(|one| one.to_address()).take(SIEVE_LIST_VALUES) {
            let is_listed = match query.list {
                AddressList::Own => self.directory.may_send_as(self.account.id, &address).await?,
                AddressList::Colleagues => {
                    let domain = self.directory.domain(address.domain()).await?;
                    domain.is_some_and(|domain| domain.id == self.account.domain)
                        && self.directory.is_assigned(&address).await?
                }
            };
            if is_listed {
                return Ok(Some(address.to_string()));
            }
        }
        Ok(None)
    }

    async fn is_known(&self, operation: OperationId) -> Result<bool> {
        let known = idempotency::load_result::<()>(&mut self.database.begin(), operation).await;
        match known {
            Ok(known) => Ok(known.is_some()),
            // A failed lookup is no reason to refuse mail, because at worst a duplicate is delivered.
            Err(Error::Unavailable(reason)) => {
                tracing::warn!(%reason, "cannot look up duplicates for a mail filter script");
                Ok(false)
            }
            Err(error) => Err(error),
        }
    }
}

/// Returns the id under which a message is remembered for `duplicate` tests. The string literal in this
/// function is part of stored ids, so it must not change.
pub(super) fn duplicate(account: AccountId, key: &DuplicateKey) -> OperationId {
    let account = account.0.to_be_bytes();
    OperationId::derived(&[b"sieve duplicate", &account, key.handle.as_bytes(), key.id.as_bytes()])
}
