//! Runs the scripts that filter one recipient's mail, and looks up the data that the scripts ask for.

use std::sync::{Arc, OnceLock};

use sterna_gateway_message::{address, mailbox_id};
use sterna_gateway_net::budget::{Payer, Reservation, compute, on_behalf_of};
use sterna_gateway_sieve::{
    Action, AddressList, Answers, ChainOutcome, ChainRun, DuplicateKey, Facts, Folder, HeaderEdit, ListQuery,
    PendingQuestion, Question, SIEVE_LIST_VALUES, SIEVE_MEMORY_OCTETS, SIEVE_WORK_OCTETS, Script,
    ScriptError, ScriptResult,
};
use sterna_storage_directory::{Account, Directory, DomainScripts, FilterScript};
use sterna_storage_kv::{Database, idempotency};
use sterna_storage_mail::mailstore::{MailStore, Mailbox};
use sterna_storage_types::{AccountId, DomainId, Error, OperationId, Result};

use super::compiling::{Compiled, ScriptCache, reserve};

/// Maximum lookups in one run of a Sieve script: included scripts, `duplicate` tests and `:list` tests.
const SIEVE_QUESTIONS: usize = 64;

/// Memory that is reserved for a run at first, in octets. It suffices for ordinary tests of the header. A run
/// that needs more is repeated with a larger reservation.
const FIRST_RUN_OCTETS: usize = 256 * 1024;
/// Maximum memory for a script together with the scripts that it includes and its other lookups, in octets.
///
/// Past the limit: the script fails, and the message is kept.
const SIEVE_LOADED_OCTETS: usize = 16 << 20;
/// Maximum work of a script for one message in the runs that end with a lookup. Each lookup starts the script
/// anew.
///
/// Past the limit: the script fails, and the message is kept.
const SIEVE_REPEATED_WORK_OCTETS: usize = 2 * SIEVE_WORK_OCTETS;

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
        let before = self.domain.before.as_ref();
        let after = self.domain.after.as_ref();
        before.map(of_domain).into_iter().chain(own).chain(after.map(of_domain)).collect()
    }
}

/// A run of all scripts for one recipient. If a script fails, the chain may run again and leave that script
/// out.
pub(super) struct ScriptChain<'s> {
    active: &'s [ActiveScript<'s>],
    /// The compiled scripts; empty before the first run.
    scripts: Vec<Compiled>,
    costs: Vec<Costs>,
    /// The header changes of the script that has redirected the message to this recipient.
    earlier_edits: Vec<HeaderEdit>,
    answers: Answers,
}

/// What one script of a chain has used for one message.
struct Costs {
    owner: Payer,
    /// Number of lookups (`Question`) that the script has requested.
    questions: usize,
    /// Work in the runs that have ended with a question.
    work_octets: usize,
    /// Memory for the script, and for the answers to its questions.
    loaded_octets: usize,
    /// The part of the memory for the run that this script has asked for.
    run_octets: usize,
    reservation: Option<Reservation>,
}

impl Costs {
    fn new(owner: Payer) -> Self {
        Self { owner, questions: 0, work_octets: 0, loaded_octets: 0, run_octets: 0, reservation: None }
    }

    async fn reserve(&mut self) -> Result<()> {
        on_behalf_of(self.owner, reserve(&mut self.reservation, self.loaded_octets + self.run_octets)).await
    }

    /// Returns the error if the script has exceeded a limit.
    fn exceeded(&self) -> Option<ScriptError> {
        let reason = if self.questions > SIEVE_QUESTIONS {
            format!("more than {SIEVE_QUESTIONS} lookups by include, duplicate and :list")
        } else if self.work_octets > SIEVE_REPEATED_WORK_OCTETS {
            "the script takes too long".to_owned()
        } else if self.loaded_octets > SIEVE_LOADED_OCTETS {
            "the included scripts and other lookups need too much memory".to_owned()
        } else {
            return None;
        };
        Some(ScriptError::new(1, reason))
    }
}

impl<'s> ScriptChain<'s> {
    pub(super) fn new(active: &'s [ActiveScript<'s>], earlier_edits: Vec<HeaderEdit>) -> Self {
        Self { active, scripts: Vec::new(), costs: Vec::new(), earlier_edits, answers: Answers::default() }
    }

    /// Runs each script beside the async workers, in a turn of its owner. If the run is repeated for a
    /// question of `asker`, and that is the account's script, the account also pays for the domain's script
    /// before it.
    async fn run(
        &self,
        facts: &Facts<'_>,
        asker: usize,
    ) -> std::result::Result<ChainOutcome, PendingQuestion> {
        let mut run = ChainRun::new(facts, &self.answers).after_edits(&self.earlier_edits);
        for (position, script) in self.scripts.iter().enumerate() {
            let payer = if self.active[asker].is_of_domain { position } else { position.max(asker) };
            on_behalf_of(self.costs[payer].owner, compute(|| run.run_next(script))).await?;
        }
        Ok(run.finish())
    }

    /// Reserves at least `octets` for the run, at the cost of this script's owner.
    async fn reserve_for_run(&mut self, script: usize, octets: usize) -> Result<()> {
        let before = self.answers.memory_octets.unwrap_or(0);
        let octets = octets.max(4 * before).min(SIEVE_MEMORY_OCTETS);
        self.costs[script].run_octets += octets - before;
        self.answers.memory_octets = Some(octets);
        self.costs[script].reserve().await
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
    pub(super) cache: &'a ScriptCache,
    pub(super) mail: &'a MailStore,
    /// The account's mailboxes. They are read only if a script asks for its folders.
    pub(super) mailboxes: &'a OnceLock<Vec<Mailbox>>,
}

impl Lookups<'_> {
    /// Runs the scripts. Returns an error only if a store fails, or if their owner's memory does not become
    /// free.
    pub(super) async fn run(&self, chain: &mut ScriptChain<'_>, facts: &Facts<'_>) -> Result<ChainOutcome> {
        if chain.scripts.is_empty() {
            self.load(chain).await?;
        }
        let mut asker = 0;
        loop {
            let PendingQuestion { question, script, work_octets } = match chain.run(facts, asker).await {
                Ok(outcome) => return Ok(outcome),
                Err(pending) => pending,
            };
            asker = script;
            if let Question::Memory(octets) = question {
                chain.reserve_for_run(script, octets + octets / 2).await?;
                continue;
            }
            // This is asked at most once, so it does not count against the script's limits.
            if question == Question::Folders {
                let mailboxes = self.mail.mailboxes(self.account.id).await?;
                let mailboxes = self.mailboxes.get_or_init(|| mailboxes).iter();
                chain.answers.folders = Some(mailboxes.map(|one| folder(self.account.id, one)).collect());
                continue;
            }
            let costs = &mut chain.costs[script];
            costs.questions += 1;
            costs.work_octets += work_octets;
            costs.loaded_octets += question.octets();
            let answered = match costs.exceeded() {
                Some(error) => Err(error),
                None => self.answer(question, &mut chain.answers, costs).await?,
            };
            match answered {
                Ok(()) => costs.reserve().await?,
                Err(error) => chain.scripts[script] = Err(error),
            }
        }
    }

    /// Compiles the scripts of a new chain, and reserves the memory for their first run.
    async fn load(&self, chain: &mut ScriptChain<'_>) -> Result<()> {
        for (position, active) in chain.active.iter().enumerate() {
            let mut costs = Costs::new(match active.is_of_domain {
                true => Payer::Domain(self.account.domain),
                false => Payer::Account(self.account.id),
            });
            let script = on_behalf_of(costs.owner, self.cache.compiled(&active.script.text)).await?;
            costs.loaded_octets = script.as_ref().map_or(0, Script::octets);
            costs.run_octets = if position == 0 { FIRST_RUN_OCTETS } else { 0 };
            costs.reserve().await?;
            chain.scripts.push(script);
            chain.costs.push(costs);
        }
        chain.answers.memory_octets = Some(FIRST_RUN_OCTETS);
        Ok(())
    }

    async fn answer(
        &self,
        question: Question,
        answers: &mut Answers,
        costs: &mut Costs,
    ) -> Result<std::result::Result<(), ScriptError>> {
        match question {
            Question::Folders | Question::Memory(_) => {}
            Question::Duplicate(key) => {
                let known = self.is_known(duplicate(self.account.id, &key)).await?;
                answers.duplicates.insert(key, known);
            }
            Question::Listed(query) => {
                let found = on_behalf_of(costs.owner, self.find_listed(&query)).await?;
                answers.listed.insert(query, found);
            }
            Question::Script { is_global, name } => {
                let text = match is_global {
                    true => self.directory.script(self.account.domain, &name).await?,
                    false => self.directory.included_script(self.account.id, &name).await?,
                };
                let compiled = match text {
                    Some(text) => Some(on_behalf_of(costs.owner, self.cache.compiled(&text)).await?),
                    None => None,
                };
                let script = match compiled.transpose() {
                    Ok(script) => script.map(Arc::new),
                    Err(error) => {
                        let reason = format!("{} (in the included script {name:?})", error.reason);
                        return Ok(Err(ScriptError::new(error.line, reason)));
                    }
                };
                costs.loaded_octets += script.as_deref().map_or(0, Script::octets);
                if let Some(error) = costs.exceeded() {
                    return Ok(Err(error));
                }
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
                AddressList::Own => self.directory.is_address_of(self.account.id, &address).await?,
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
                // Meaning: the message does not count as a duplicate.
                // Remedy: see the lines on storage.
                tracing::warn!(%reason, "cannot look up duplicates for a mail filter script");
                Ok(false)
            }
            Err(error) => Err(error),
        }
    }
}

fn folder(account: AccountId, mailbox: &Mailbox) -> Folder {
    let special_use = mailbox.special_use.map(|special_use| format!("\\{special_use:?}"));
    let id = mailbox_id(account, mailbox.uid_validity);
    Folder { name: mailbox.name.as_str().to_owned(), special_use, id }
}

/// Returns the id under which a message is remembered for `duplicate` tests. The string literal in this
/// function is part of stored ids, so it must not change.
pub(super) fn duplicate(account: AccountId, key: &DuplicateKey) -> OperationId {
    let account = account.0.to_be_bytes();
    OperationId::derived(&[b"sieve duplicate", &account, key.handle.as_bytes(), key.id.as_bytes()])
}
