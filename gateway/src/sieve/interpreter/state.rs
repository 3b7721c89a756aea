//! The state of a running script: its variables, limits, and the actions that it has requested.

use std::cell::OnceCell;
use std::collections::{HashMap, HashSet};

use crate::limits::{SIEVE_STRING_OCTETS, SIEVE_VARIABLES, SIEVE_WORK_OCTETS};
use crate::message::header;
use crate::sieve::body_view::BodyView;
use crate::sieve::error::ScriptError;
use crate::sieve::facts::{Answers, Facts, Question};
use crate::sieve::header_view::HeaderView;
use crate::sieve::outcome::{Action, Destination, Filing, Outcome};
use crate::sieve::part_view::PartView;
use crate::sieve::template::{Piece, Template, Variable};

/// Why a script stops. `Failed` has no line number; the caller adds it.
pub(super) enum Stop {
    Failed(String),
    Asks(Question),
    /// An error with its line number.
    Located(ScriptError),
}

impl From<String> for Stop {
    fn from(reason: String) -> Self {
        Self::Failed(reason)
    }
}

pub(super) type Step<T> = Result<T, Stop>;

/// The variables of one script, and the names that it has declared global. Each included script has its own
/// frame (RFC 6609 §3.4).
#[derive(Debug, Default)]
pub(super) struct Frame {
    pub(super) variables: HashMap<String, String>,
    pub(super) global: HashSet<String>,
    /// The current MIME part of the innermost loop.
    pub(super) part: Option<usize>,
}

pub(super) struct State<'a> {
    pub(super) facts: &'a Facts<'a>,
    pub(super) answers: &'a Answers,
    pub(super) header: HeaderView<'a>,
    parts: OnceCell<PartView<'a>>,
    body: OnceCell<BodyView>,
    pub(super) frame: Frame,
    pub(super) shared: HashMap<String, String>,
    /// The match variables that the last successful match has set.
    pub(super) matched: Vec<String>,
    /// The flags for `keep` and `fileinto` without `:flags`.
    pub(super) flags: Vec<String>,
    pub(super) outcome: Outcome,
    pub(super) implicit_keep: bool,
    /// Whether any script of the chain has started.
    pub(super) has_begun: bool,
    /// Index of the current script's first action.
    pub(super) first_action: usize,
    /// Names of the included scripts that are running, outermost first.
    pub(super) open_scripts: Vec<(bool, String)>,
    /// Names of all scripts that were included so far.
    pub(super) included: HashSet<(bool, String)>,
    work: usize,
}

impl<'a> State<'a> {
    pub(super) fn new(facts: &'a Facts<'a>, answers: &'a Answers) -> Self {
        Self {
            facts,
            answers,
            header: HeaderView::new([facts.added_header, &facts.message[..header::length(facts.message)]]),
            parts: OnceCell::new(),
            body: OnceCell::new(),
            frame: Frame::default(),
            shared: HashMap::new(),
            matched: Vec::new(),
            flags: Vec::new(),
            outcome: Outcome::default(),
            implicit_keep: true,
            has_begun: false,
            first_action: 0,
            open_scripts: Vec::new(),
            included: HashSet::new(),
            work: 0,
        }
    }

    /// Resets the state that is not carried over from one script of a chain to the next.
    pub(super) fn begin(&mut self) {
        (self.frame, self.work, self.implicit_keep, self.has_begun) = (Frame::default(), 0, true, true);
        self.shared.clear();
        self.matched.clear();
        self.open_scripts.clear();
        self.included.clear();
        self.first_action = self.outcome.actions.len();
    }

    /// Returns what the scripts have changed so far, for [`Self::restore`].
    pub(super) fn results(&self) -> (Outcome, HeaderView<'a>, Vec<String>) {
        (self.outcome.clone(), self.header.clone(), self.flags.clone())
    }

    /// Undoes everything that a failed script has done, and adds a `keep` action.
    pub(super) fn restore(&mut self, before: (Outcome, HeaderView<'a>, Vec<String>)) {
        (self.outcome, self.header, self.flags) = before;
        let (flags, edits) = (self.flags.clone(), self.outcome.edits.len());
        let kept = Filing { destination: Destination::Keep, flags, edits };
        self.outcome.actions.push(Action::File(kept));
    }

    /// Returns the actions of the current script.
    pub(super) fn own_actions(&self) -> &[Action] {
        self.outcome.actions.get(self.first_action..).unwrap_or_default()
    }

    /// Counts octets that were read or compared; fails above the limit.
    pub(super) fn work(&mut self, octets: usize) -> Step<()> {
        self.work = self.work.saturating_add(octets);
        match self.work > SIEVE_WORK_OCTETS {
            true => Err(Stop::Failed("the script takes too long".into())),
            false => Ok(()),
        }
    }

    pub(super) fn parts(&self) -> &PartView<'a> {
        self.parts.get_or_init(|| PartView::new(self.facts.message))
    }

    pub(super) fn body(&self) -> &BodyView {
        self.body.get_or_init(|| BodyView::new(self.parts()))
    }

    pub(super) fn value(&self, variable: &Variable) -> &str {
        let found = match variable {
            Variable::Match(number) => self.matched.get(*number),
            Variable::Global(name) => self.shared.get(name),
            Variable::Named(name) if self.frame.global.contains(name) => self.shared.get(name),
            Variable::Named(name) => self.frame.variables.get(name),
        };
        found.map(String::as_str).unwrap_or_default()
    }

    /// Sets a variable. A value that exceeds the length limit is truncated.
    pub(super) fn set(&mut self, variable: &Variable, mut value: String) -> Step<()> {
        value.truncate(value.floor_char_boundary(SIEVE_STRING_OCTETS));
        let (variables, name) = match variable {
            Variable::Match(_) => return Ok(()),
            Variable::Global(name) => (&mut self.shared, name),
            Variable::Named(name) if self.frame.global.contains(name) => (&mut self.shared, name),
            Variable::Named(name) => (&mut self.frame.variables, name),
        };
        if variables.len() >= SIEVE_VARIABLES && !variables.contains_key(name) {
            return Err(Stop::Failed(format!("more than {SIEVE_VARIABLES} variables")));
        }
        variables.insert(name.clone(), value);
        Ok(())
    }

    /// Returns a string with its variables replaced. A constant string is returned whole, even if it exceeds
    /// the length limit for variables.
    pub(super) fn expand(&self, template: &Template) -> String {
        if template.is_constant() {
            return template.source.clone();
        }
        let mut text = String::new();
        for piece in &template.pieces {
            text.push_str(match piece {
                Piece::Literal(literal) => literal,
                Piece::Variable(variable) => self.value(variable),
            });
            if text.len() > SIEVE_STRING_OCTETS.max(template.source.len()) {
                text.truncate(text.floor_char_boundary(SIEVE_STRING_OCTETS.max(template.source.len())));
                break;
            }
        }
        text
    }

    pub(super) fn expand_all(&self, templates: &[Template]) -> Vec<String> {
        templates.iter().map(|template| self.expand(template)).collect()
    }
}
