//! The Sieve scripts of an account as JMAP shows and changes them.
//!
//! Only one script can be active, but users expect their filter and their out-of-office reply to work together. So the
//! console's script, which has the note, includes the user's filter. JMAP shows that filter as the active script.

use sterna_gateway_sieve::SIEVE_SCRIPT_OCTETS;
use sterna_storage_directory::{ACCOUNT_SCRIPTS, Directory, ScriptId, ScriptSet, StoredScript};
use sterna_storage_types::{AccountId, Error};

use crate::console_script::{CONSOLE_SCRIPT, ConsoleScript};
use crate::protocol::error::{MethodError, MethodResult};
use crate::protocol::error_type::ErrorType;
use crate::protocol::request_budget::{Held, RequestBudget};
use crate::request::Request;

/// The name under which JMAP shows the console's script, unless another script has it. Clients such as Bulwark leave
/// the script with this name alone.
const VACATION_NAME: &str = "vacation";
/// How often a change is tried if other clients keep changing the scripts.
const CHANGE_ATTEMPTS: usize = 10;

/// The scripts of an account.
pub(crate) struct Scripts {
    set: ScriptSet,
    /// The settings in the console's script. Reading them may take as long as parsing the script.
    stored: ConsoleScript,
    _memory: Held,
}

/// A script as clients see it.
pub(super) struct ShownScript<'s> {
    pub(super) id: ScriptId,
    pub(super) name: &'s str,
    pub(super) text: &'s str,
    pub(super) is_active: bool,
    /// Whether it is the console's script.
    pub(super) has_note: bool,
}

impl Scripts {
    pub(crate) async fn read(
        directory: &Directory,
        budget: &RequestBudget,
        account: AccountId,
    ) -> MethodResult<Self> {
        // A change needs the scripts as they were, as they become, and as its transaction reads them.
        let memory = budget.hold(3 * ACCOUNT_SCRIPTS * SIEVE_SCRIPT_OCTETS).await?;
        let set = directory.script_set(account).await?;
        Ok(Self { stored: ConsoleScript::stored(&set), set, _memory: memory })
    }

    pub(super) async fn of(request: &Request<'_>) -> MethodResult<Self> {
        Self::read(&request.context.services.directory, &request.budget, request.id()).await
    }

    /// Begins a change.
    pub(super) async fn edit(request: &Request<'_>, attempt: usize) -> MethodResult<(ScriptSet, Self)> {
        if attempt >= CHANGE_ATTEMPTS {
            return Err(MethodError::described(ErrorType::ServerUnavailable, "the scripts keep changing"));
        }
        let scripts = Self::of(request).await?;
        Ok((scripts.set.clone(), scripts))
    }

    /// Stores all changes since [`Self::edit`] at once. Returns `false` if another request has changed the scripts.
    pub(super) async fn commit(&self, request: &Request<'_>, before: &ScriptSet) -> MethodResult<bool> {
        if self.set == *before {
            return Ok(true);
        }
        match request.context.services.directory.replace_scripts(request.id(), before, &self.set).await {
            Ok(()) => {
                tracing::info!(account = %request.account.address, "mail filter scripts changed");
                Ok(true)
            }
            Err(Error::Changed(_)) => Ok(false),
            Err(error) => Err(error.into()),
        }
    }

    /// Returns the settings in the console's script, if the account has that script.
    fn console(&self) -> Option<ConsoleScript> {
        ConsoleScript::is_stored(&self.set).then(|| self.stored.clone())
    }

    fn active_console(&self) -> Option<ConsoleScript> {
        self.console().filter(|_| self.set.active.as_deref() == Some(CONSOLE_SCRIPT))
    }

    /// Returns the stored name of the script that is shown as active.
    fn active(&self) -> Option<String> {
        self.settings().include.or_else(|| self.set.active.clone())
    }

    /// Returns all scripts.
    pub(super) fn shown(&self) -> Vec<ShownScript<'_>> {
        let active = self.active();
        let has_console = ConsoleScript::is_stored(&self.set);
        let is_name_free = !self.set.scripts.contains_key(VACATION_NAME);
        let scripts = self.set.scripts.iter().map(|(name, StoredScript { id, text })| {
            let has_note = has_console && name == CONSOLE_SCRIPT;
            let is_active = active.as_ref() == Some(name);
            let name = if has_note && is_name_free { VACATION_NAME } else { name.as_str() };
            ShownScript { id: *id, name, text, is_active, has_note }
        });
        scripts.collect()
    }

    fn stored_name(&self, id: ScriptId) -> Option<String> {
        self.set.scripts.iter().find(|(_, script)| script.id == id).map(|(name, _)| name.clone())
    }

    /// Returns the console's settings as they apply now. When they are saved, the active filter goes on working.
    pub(super) fn settings(&self) -> ConsoleScript {
        self.stored.clone().within(&self.set)
    }

    /// Writes and activates the console's script.
    pub(super) fn save_settings(&mut self, console: &ConsoleScript) {
        console.activate(&mut self.set);
        self.stored = ConsoleScript::stored(&self.set);
    }

    /// Adds a script, or replaces the one with this id. No other script may have the name.
    pub(super) fn put(&mut self, id: ScriptId, name: String, text: String) {
        let old = self.stored_name(id).filter(|old| *old != name);
        let stays_active = old.is_some() && old == self.active();
        if let Some(old) = old {
            self.set.scripts.remove(&old);
        }
        self.forget_missing_console();
        let is_console = name == CONSOLE_SCRIPT;
        self.set.confirm(&name);
        self.set.scripts.insert(name, StoredScript { id, text });
        if is_console {
            self.stored = ConsoleScript::stored(&self.set);
        }
        if stays_active {
            self.activate(Some(id));
        }
    }

    /// Removes a script that is not active.
    pub(super) fn remove(&mut self, id: ScriptId) {
        self.set.scripts.retain(|_, script| script.id != id);
        self.forget_missing_console();
    }

    /// A script of another program under the console's name can be renamed and removed.
    fn forget_missing_console(&mut self) {
        if !self.set.scripts.contains_key(CONSOLE_SCRIPT) {
            self.stored = ConsoleScript::default();
        }
    }

    /// Makes a script the active one. With `None`, deactivates the active one. If that is a filter, the note and the
    /// console's rules go on working.
    pub(super) fn activate(&mut self, id: Option<ScriptId>) {
        let name = id.and_then(|id| self.stored_name(id));
        self.set.paused.retain(|paused, _| Some(paused) != name.as_ref());
        let has_filter = self.active().is_some_and(|active| active != CONSOLE_SCRIPT);
        let working = self.active_console().filter(|console| !console.is_idle());
        match (name, working, self.console()) {
            (Some(name), _, Some(console)) if name == CONSOLE_SCRIPT => self.include(console, None),
            (name, Some(console), _) if name.is_some() || has_filter => self.include(console, name),
            (name, ..) => self.set.active = name,
        }
    }

    /// Activates the console's script with this included script.
    fn include(&mut self, mut console: ConsoleScript, include: Option<String>) {
        match console.include == include {
            true => self.set.active = Some(CONSOLE_SCRIPT.to_owned()),
            false => {
                console.include = include;
                self.save_settings(&console);
            }
        }
    }
}
