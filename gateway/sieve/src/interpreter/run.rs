//! Runs commands in order, with branches and included scripts.

use super::state::{ENTRY_OCTETS, State, Step, Stop};
use crate::error::ScriptError;
use crate::facts::{Answers, Facts, Question};
use crate::meter::Held;
use crate::outcome::{Action, Destination, HeaderEdit, Outcome};
use crate::program::{Command, Include, Instruction};
use crate::script::Script;

/// Maximum nesting of included Sieve scripts; RFC 6609 §3.1 requires at least three.
const SIEVE_INCLUDES: usize = 10;

/// How a block ended.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Flow {
    Next,
    Return,
    Stop,
    /// Leaves this many loops.
    Break(usize),
}

/// The actions that a chain of scripts has chosen for a message.
#[derive(Debug, Clone)]
pub struct ChainOutcome {
    /// The actions of all scripts.
    pub outcome: Outcome,
    /// The result of each script, in the order of the chain.
    pub results: Vec<ScriptResult>,
}

/// The result of one script in a chain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ScriptResult {
    /// The script has run, and has produced these actions.
    Finished(Vec<Action>),
    /// The script has failed, and is treated as if it had kept the message.
    Failed(ScriptError),
    /// The script did not run, because an earlier script has decided where the message goes.
    Skipped,
}

/// What a script needs to know before the chain can go on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PendingQuestion {
    /// The question.
    pub question: Question,
    /// Position of the script in the chain.
    pub script: usize,
    /// The work that the script has done up to the question, and has to do again.
    pub work_octets: usize,
}

/// Runs a chain of scripts in order. For example, an account's script runs between two scripts of its domain.
/// Each script sees the header changes of the earlier scripts. A script runs only if the previous one kept
/// the message. The outcome contains at most one `keep` action, even if several scripts keep the message.
///
/// # Errors
///
/// Returns a question that has no answer in `answers`. The caller adds the answer and runs the scripts again.
pub fn run(
    scripts: &[Result<Script, ScriptError>],
    facts: &Facts<'_>,
    answers: &Answers,
) -> Result<ChainOutcome, PendingQuestion> {
    let mut run = ChainRun::new(facts, answers);
    scripts.iter().try_for_each(|script| run.run_next(script))?;
    Ok(run.finish())
}

/// Like [`run`], but for a caller that runs the scripts one by one, each at the cost of its owner.
pub struct ChainRun<'a> {
    state: State<'a>,
    results: Vec<ScriptResult>,
}

impl<'a> ChainRun<'a> {
    /// Creates a run before its first script.
    pub fn new(facts: &'a Facts<'a>, answers: &'a Answers) -> Self {
        Self { state: State::new(facts, answers), results: Vec::new() }
    }

    /// Starts with the header changes of the script that has redirected the message. There are at most
    /// [`SIEVE_HEADER_EDITS`](crate::SIEVE_HEADER_EDITS).
    #[must_use]
    pub fn after_edits(mut self, edits: &[HeaderEdit]) -> Self {
        self.state.outcome.edits = edits.to_vec();
        self.state.earlier_edits = edits.len();
        self
    }

    /// Runs the next script of the chain.
    ///
    /// # Errors
    ///
    /// Returns a question that has no answer. The caller adds the answer and starts a new run.
    pub fn run_next(&mut self, script: &Result<Script, ScriptError>) -> Result<(), PendingQuestion> {
        let state = &mut self.state;
        if !state.begin_script() {
            self.results.push(ScriptResult::Skipped);
            return Ok(());
        }
        let before = state.checkpoint();
        let finished = match script {
            Err(error) => Err(Stop::Located(error.clone())),
            Ok(script) => {
                state.read_header().and_then(|()| state.block(&script.commands)).and_then(|_| state.finish())
            }
        };
        let error = match finished {
            Ok(()) => {
                self.results.push(ScriptResult::Finished(state.own_actions().to_vec()));
                return Ok(());
            }
            Err(Stop::Asks(question)) => {
                let script = self.results.len();
                let work_octets = state.meter.work_done();
                return Err(PendingQuestion { question, script, work_octets });
            }
            Err(Stop::Located(error)) => error,
            Err(Stop::Failed(reason)) => ScriptError::new(1, reason),
        };
        state.restore(before);
        self.results.push(ScriptResult::Failed(error));
        Ok(())
    }

    /// Returns what the scripts have chosen.
    pub fn finish(self) -> ChainOutcome {
        ChainOutcome { outcome: self.state.outcome, results: self.results }
    }
}

impl State<'_> {
    fn block(&mut self, block: &[Instruction]) -> Step<Flow> {
        for instruction in block {
            let flow = self.instruction(&instruction.command).map_err(|stop| match stop {
                Stop::Failed(reason) => Stop::Located(ScriptError::new(instruction.line, reason)),
                other => other,
            })?;
            if flow != Flow::Next {
                return Ok(flow);
            }
        }
        Ok(Flow::Next)
    }

    fn instruction(&mut self, command: &Command) -> Step<Flow> {
        self.meter.work(64)?;
        match command {
            Command::Stop => Ok(Flow::Stop),
            Command::Return => Ok(Flow::Return),
            Command::If(branches) => {
                let outer = self.knows_verdict.get();
                let mut flow = Flow::Next;
                for (test, block) in branches {
                    if self.test(test)? {
                        flow = self.block(block)?;
                        break;
                    }
                }
                self.knows_verdict.set(outer);
                Ok(flow)
            }
            Command::ForEveryPart(block) => self.for_every_part(block),
            Command::Break(loops) => Ok(Flow::Break(*loops)),
            Command::Include(include) => self.include(include),
            Command::Global(names) => {
                if let Some(name) = names.iter().find(|name| self.frame.variables.contains_key(*name)) {
                    return Err(Stop::Failed(format!("global: the variable {name} already has a value")));
                }
                for name in names {
                    self.meter.work(32 + 4 * name.len())?;
                    if !self.frame.global.contains(name) {
                        self.meter.hold_more(Held::Variables, ENTRY_OCTETS + name.len())?;
                        self.frame.global.insert(name.clone());
                    }
                }
                Ok(Flow::Next)
            }
            action => {
                let mark = self.meter.mark();
                self.action(action)?;
                self.meter.release_scratch(mark);
                Ok(Flow::Next)
            }
        }
    }

    /// Runs the block for the message and each of its parts. In a nested loop, runs it only for parts inside
    /// the outer loop's current part.
    fn for_every_part(&mut self, block: &[Instruction]) -> Step<Flow> {
        let outer = self.frame.part;
        let mut parts = self.parts()?.subtree(outer.unwrap_or(0));
        if outer.is_some() {
            parts.next();
        }
        let mut flow = Flow::Next;
        for part in parts {
            self.meter.work(64)?;
            self.frame.part = Some(part);
            flow = self.block(block)?;
            if flow != Flow::Next {
                break;
            }
        }
        self.frame.part = outer;
        Ok(match flow {
            Flow::Break(1) => Flow::Next,
            Flow::Break(loops) => Flow::Break(loops - 1),
            other => other,
        })
    }

    fn include(&mut self, include: &Include) -> Step<Flow> {
        self.meter.work(256 + 8 * include.name.len())?;
        self.meter.check(8 * include.name.len())?;
        let key = (include.is_global, include.name.clone());
        if include.once && self.included.contains(&key) {
            return Ok(Flow::Next);
        }
        if self.open_scripts.contains(&key) {
            return Err(Stop::Failed(format!("include: the script {:?} includes itself", include.name)));
        }
        if self.open_scripts.len() >= SIEVE_INCLUDES {
            return Err(Stop::Failed(format!("include: more than {SIEVE_INCLUDES} levels")));
        }
        let answers = self.answers;
        let script = match answers.scripts.get(&key) {
            None => {
                let (is_global, name) = key;
                return Err(Stop::Asks(Question::Script { is_global, name }));
            }
            Some(None) if include.optional => return Ok(Flow::Next),
            Some(None) => {
                return Err(Stop::Failed(format!("include: there is no script {:?}", include.name)));
            }
            Some(Some(script)) => script,
        };
        if !self.included.contains(&key) {
            // The name is also kept in `open_scripts`.
            self.meter.hold_more(Held::Variables, ENTRY_OCTETS + 2 * include.name.len())?;
            self.included.insert(key.clone());
        }
        self.open_scripts.push(key);
        let outer = std::mem::take(&mut self.frame);
        let flow = self.block(&script.commands).map_err(|stop| match stop {
            // The error's line number refers to the included script, so move that number into the error text.
            // The caller then sets the error's line number to that of the `include` command.
            Stop::Located(error) => Stop::Failed(format!("script {:?}, {error}", include.name)),
            other => other,
        })?;
        let inner = std::mem::replace(&mut self.frame, outer);
        self.meter.hold_less(Held::Variables, inner.octets());
        self.open_scripts.pop();
        Ok(if flow == Flow::Stop { Flow::Stop } else { Flow::Next })
    }

    /// Prepares the next script, and returns whether it may run. It may run only if the previous script kept
    /// the message.
    fn begin_script(&mut self) -> bool {
        let is_keep =
            |action: &Action| matches!(action, Action::File(one) if one.destination == Destination::Keep);
        let kept = self.outcome.actions.iter().position(is_keep);
        if self.has_begun && kept.is_none() {
            return false;
        }
        if let Some(Action::File(kept)) = kept.map(|position| self.outcome.actions.remove(position)) {
            self.flags = kept.flags;
        }
        self.begin();
        true
    }

    /// Adds the implicit keep. Fails if the script combines `reject` with an action other than `notify`
    /// (RFC 5429 §2.4).
    fn finish(&mut self) -> Step<()> {
        if self.implicit_keep {
            self.file(Destination::Keep, None)?;
        }
        let is_reject = |action: &Action| matches!(action, Action::Reject { .. });
        let exclusive = self.own_actions().iter().filter(|one| !matches!(one, Action::Notify(_))).count();
        match (self.own_actions().iter().any(is_reject), exclusive) {
            (true, 1) => {
                // A rejected message is not stored, so drop all actions of earlier scripts, including the
                // copies that they have filed.
                self.outcome.actions.drain(..self.first_action);
                self.first_action = 0;
                Ok(())
            }
            (true, _) => Err(Stop::Failed("reject excludes all other actions".into())),
            (false, _) => Ok(()),
        }
    }
}
