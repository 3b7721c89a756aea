//! The state of a running script: its variables, limits, and the actions that it has requested.

use std::cell::{Cell, OnceCell};
use std::collections::{HashMap, HashSet};

use sterna_gateway_message::header;

use crate::body_view::BodyView;
use crate::error::ScriptError;
use crate::facts::{Answers, Facts, Question};
use crate::header_view::HeaderView;
use crate::meter::{Exceeded, Held, ITEM_OCTETS, Meter, SIEVE_MEMORY_OCTETS};
use crate::outcome::{Action, Destination, Filing, HeaderEdit, Outcome};
use crate::part_view::PartView;
use crate::template::{Piece, Template, Variable};

/// Maximum length of a Sieve variable, in octets; RFC 5229 §6 requires at least 4000 characters.
pub(crate) const SIEVE_STRING_OCTETS: usize = 16 * 1024;
/// Maximum variables of a Sieve script; RFC 5229 §6 requires at least 128.
const SIEVE_VARIABLES: usize = 256;

/// The start of the names of the fields with a spam filter's verdict.
const VERDICT_FIELDS: &str = "X-Spam";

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

impl From<Exceeded> for Stop {
    fn from(exceeded: Exceeded) -> Self {
        match exceeded {
            Exceeded::Work => Self::Failed("the script takes too long".into()),
            Exceeded::Memory => Self::Failed("the script needs too much memory".into()),
            Exceeded::Reservation(octets) => Self::Asks(Question::Memory(octets)),
        }
    }
}

/// Octets that are charged for an entry of a hash table, besides its texts.
pub(super) const ENTRY_OCTETS: usize = 200;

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

impl Frame {
    /// Returns the memory that was charged for the frame, in octets.
    pub(super) fn octets(&self) -> usize {
        let variables = self.variables.iter().map(|(name, value)| name.len() + value.len());
        variables.chain(self.global.iter().map(String::len)).map(|octets| ENTRY_OCTETS + octets).sum()
    }
}

pub(super) struct State<'a> {
    pub(super) facts: &'a Facts<'a>,
    pub(super) answers: &'a Answers,
    pub(super) header: HeaderView<'a>,
    /// Length of the message's header, in octets. `None` until `header` is read, and after a failed script.
    header_octets: Option<usize>,
    parts: OnceCell<PartView<'a>>,
    /// The texts that the last `body` test has searched.
    pub(super) body: Option<BodyView>,
    pub(super) frame: Frame,
    pub(super) shared: HashMap<String, String>,
    /// The match variables that the last successful match has set.
    pub(super) matched: Vec<String>,
    /// The flags for `keep` and `fileinto` without `:flags`.
    pub(super) flags: Vec<String>,
    pub(super) outcome: Outcome,
    /// Number of header changes that the message had before the first script.
    pub(super) earlier_edits: usize,
    pub(super) implicit_keep: bool,
    /// Whether a test of an `if` that is running has read the verdict on the message.
    pub(super) knows_verdict: Cell<bool>,
    /// Whether any script of the chain has started.
    pub(super) has_begun: bool,
    /// Index of the current script's first action.
    pub(super) first_action: usize,
    /// Names of the included scripts that are running, outermost first.
    pub(super) open_scripts: Vec<(bool, String)>,
    /// Names of all scripts that were included so far.
    pub(super) included: HashSet<(bool, String)>,
    pub(super) meter: Meter,
}

/// What the earlier scripts of a chain have changed.
pub(super) struct Checkpoint {
    outcome: Outcome,
    flags: Vec<String>,
    /// Memory that the outcome holds.
    octets: usize,
}

impl<'a> State<'a> {
    pub(super) fn new(facts: &'a Facts<'a>, answers: &'a Answers) -> Self {
        Self {
            facts,
            answers,
            header: HeaderView::default(),
            header_octets: None,
            parts: OnceCell::new(),
            body: None,
            frame: Frame::default(),
            shared: HashMap::new(),
            matched: Vec::new(),
            flags: Vec::new(),
            outcome: Outcome::default(),
            earlier_edits: 0,
            implicit_keep: true,
            knows_verdict: Cell::new(false),
            has_begun: false,
            first_action: 0,
            open_scripts: Vec::new(),
            included: HashSet::new(),
            meter: Meter::new(answers.memory_octets.unwrap_or(SIEVE_MEMORY_OCTETS)),
        }
    }

    /// Resets the state that is not carried over from one script of a chain to the next.
    pub(super) fn begin(&mut self) {
        (self.frame, self.implicit_keep, self.has_begun) = (Frame::default(), true, true);
        (self.shared, self.matched) = Default::default();
        self.knows_verdict.set(false);
        self.meter.begin_script();
        self.open_scripts.clear();
        self.included.clear();
        self.first_action = self.outcome.actions.len();
    }

    /// Reads the header with the changes of the earlier scripts, unless it is current.
    pub(super) fn read_header(&mut self) -> Step<()> {
        if self.header_octets.is_none() {
            let octets = header::length(self.facts.message);
            self.meter.work(octets / 2)?;
            self.header =
                HeaderView::charged([self.facts.added_header, &self.facts.message[..octets]], &self.meter)?;
            let earlier = &self.outcome.edits[..self.earlier_edits];
            self.meter.hold_more(Held::Header, earlier.iter().map(HeaderEdit::held_octets).sum())?;
            self.outcome.edits.iter().for_each(|edit| self.header.apply(edit));
            self.header_octets = Some(octets);
        }
        Ok(())
    }

    /// Returns the message without its header, or `None` if no empty line ends the header.
    pub(super) fn raw_body(&self) -> Option<&'a [u8]> {
        let (section, body) = self.facts.message.split_at(self.header_octets.unwrap_or(0));
        (!body.is_empty() || section.ends_with(b"\n\r\n") || section.ends_with(b"\n\n")).then_some(body)
    }

    /// Returns what the scripts have changed so far, for [`Self::restore`].
    pub(super) fn checkpoint(&self) -> Checkpoint {
        let octets = self.meter.held(Held::Outcome);
        Checkpoint { outcome: self.outcome.clone(), flags: self.flags.clone(), octets }
    }

    /// Undoes everything that a failed script has done, and adds a `keep` action.
    pub(super) fn restore(&mut self, Checkpoint { outcome, flags, octets }: Checkpoint) {
        (self.outcome, self.flags) = (outcome, flags);
        (self.header, self.header_octets) = (HeaderView::default(), None);
        self.meter.hold_less(Held::Outcome, self.meter.held(Held::Outcome).saturating_sub(octets));
        let flags = self.flags.clone();
        let edits = self.outcome.edits.len();
        let kept = Filing { destination: Destination::Keep, flags, edits };
        self.outcome.actions.push(Action::File(kept));
    }

    /// Notes that a test reads the field with this name.
    pub(super) fn note_tested(&self, name: &str) {
        if name.get(..VERDICT_FIELDS.len()).is_some_and(|start| start.eq_ignore_ascii_case(VERDICT_FIELDS)) {
            self.knows_verdict.set(true);
        }
    }

    /// Returns the actions of the current script.
    pub(super) fn own_actions(&self) -> &[Action] {
        self.outcome.actions.get(self.first_action..).unwrap_or_default()
    }

    pub(super) fn parts(&self) -> Step<&PartView<'a>> {
        if let Some(parts) = self.parts.get() {
            return Ok(parts);
        }
        let parts = PartView::new(self.facts.message, &self.meter)?;
        Ok(self.parts.get_or_init(|| parts))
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
    pub(super) fn set(&mut self, variable: &Variable, value: &str) -> Step<()> {
        let value = &value[..value.floor_char_boundary(SIEVE_STRING_OCTETS)];
        let (variables, name) = match variable {
            Variable::Match(_) => return Ok(()),
            Variable::Global(name) => (&mut self.shared, name),
            Variable::Named(name) if self.frame.global.contains(name) => (&mut self.shared, name),
            Variable::Named(name) => (&mut self.frame.variables, name),
        };
        if variables.len() >= SIEVE_VARIABLES && !variables.contains_key(name) {
            return Err(Stop::Failed(format!("more than {SIEVE_VARIABLES} variables")));
        }
        self.meter.work(4 * name.len() + value.len())?;
        self.meter.hold_more(Held::Variables, ENTRY_OCTETS + name.len() + value.len())?;
        if let Some(old) = variables.insert(name.clone(), value.to_owned()) {
            self.meter.hold_less(Held::Variables, ENTRY_OCTETS + name.len() + old.len());
        }
        Ok(())
    }

    /// Returns a string with its variables replaced. A constant string is returned whole, even if it exceeds
    /// the length limit for variables.
    pub(super) fn expand(&self, template: &Template) -> Step<String> {
        if template.is_constant() {
            return self.copy(&template.source);
        }
        // Each variable is looked up twice.
        self.meter.work(2 * template.source.len() + 32 * template.pieces.len())?;
        let pieces = template.pieces.iter().map(|piece| match piece {
            Piece::Literal(literal) => literal.as_str(),
            Piece::Variable(variable) => self.value(variable),
        });
        let most = SIEVE_STRING_OCTETS.max(template.source.len());
        let octets = pieces.clone().map(str::len).sum::<usize>().min(most);
        self.meter.work(octets)?;
        self.meter.scratch(octets)?;
        let mut text = String::with_capacity(octets);
        for piece in pieces {
            let fitting = piece.floor_char_boundary(octets - text.len());
            text.push_str(&piece[..fitting]);
            if fitting < piece.len() {
                break;
            }
        }
        Ok(text)
    }

    pub(super) fn expand_some(&self, template: Option<&Template>) -> Step<Option<String>> {
        template.map(|template| self.expand(template)).transpose()
    }

    pub(super) fn expand_all(&self, templates: &[Template]) -> Step<Vec<String>> {
        self.meter.scratch(templates.len() * ITEM_OCTETS)?;
        templates.iter().map(|template| self.expand(template)).collect()
    }

    /// Returns a copy of the text for the current command or test.
    pub(super) fn copy(&self, text: &str) -> Step<String> {
        self.meter.work(8 + text.len())?;
        self.meter.scratch(text.len())?;
        Ok(text.to_owned())
    }

    /// Adds a copy of the text to a list of the current command or test.
    pub(super) fn push(&self, list: &mut Vec<String>, text: &str) -> Step<()> {
        self.meter.scratch(ITEM_OCTETS)?;
        list.push(self.copy(text)?);
        Ok(())
    }
}
