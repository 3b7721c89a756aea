//! The extensions that a script requires, and their effect on how the script's strings are parsed.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;

use crate::arguments::Arguments;
use crate::error::ScriptError;
use crate::matching::{Comparator, MatchType, Relation};
use crate::program::{Index, Key, Matching};
use crate::regex::key::RegexTotals;
use crate::template::{self, Template, Variable};

/// All extensions that scripts may require. `imapflags` and `notify` come from old drafts.
pub(crate) const CAPABILITIES: [&str; 37] = [
    "body",
    "comparator-i;ascii-casemap",
    "comparator-i;ascii-numeric",
    "comparator-i;octet",
    "copy",
    "date",
    "duplicate",
    "editheader",
    "encoded-character",
    "enotify",
    "envelope",
    "environment",
    "ereject",
    "extlists",
    "extracttext",
    "fileinto",
    "foreverypart",
    "ihave",
    "imap4flags",
    "imapflags",
    "include",
    "index",
    "mailbox",
    "mailboxid",
    "mime",
    "notify",
    "regex",
    "reject",
    "relational",
    "spamtest",
    "spamtestplus",
    "special-use",
    "subaddress",
    "vacation",
    "vacation-seconds",
    "variables",
    "virustest",
];

/// Extensions that domain administrators may not use, because they let a script reveal the text of a message.
/// The script could send the text elsewhere, use it as a folder name, or put it into an error that the
/// message trace shows.
const SENDING: [&str; 4] = ["enotify", "notify", "variables", "extracttext"];

/// Begins the script that the server writes from a user's rules. Its `fileinto` always creates a missing folder,
/// because Roundcube drops `:create` whenever it saves a script.
pub const CONSOLE_HEAD: &str = "# sterna-console ";

/// The author of a script.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Author {
    /// The owner of the mail, or an administrator of the server.
    Owner,
    /// A domain administrator. The script filters the mail of the domain's accounts.
    DomainAdmin,
    /// Either of them; the script has passed the checks of the release that stored it.
    Stored,
}

/// The extensions that are enabled at one point in the script.
#[derive(Debug, Clone)]
pub(super) struct Scope {
    pub(super) author: Author,
    /// Whether `fileinto` implies `:create`.
    pub(super) creates_folders: bool,
    required: BTreeSet<&'static str>,
    /// Names of the enclosing loops, outermost first.
    pub(super) loops: Vec<Option<Rc<str>>>,
    /// Shared by all scopes of the script.
    pub(super) regexes: Rc<RefCell<RegexTotals>>,
}

impl Scope {
    /// Returns whether an invalid constant address fails the whole script, and not only a run that reaches it.
    pub(super) fn checks_addresses(&self) -> bool {
        self.author != Author::Stored
    }

    pub(super) fn new(script: &str, author: Author) -> Self {
        let creates_folders = script.starts_with(CONSOLE_HEAD);
        Self { author, creates_folders, required: BTreeSet::new(), loops: Vec::new(), regexes: Rc::default() }
    }

    /// Enables an extension. Returns `false` if the extension is unknown, or if the author may not use it.
    pub(super) fn require(&mut self, capability: &str) -> bool {
        let is_allowed = |known: &&&str| self.author != Author::DomainAdmin || !SENDING.contains(*known);
        let known =
            CAPABILITIES.iter().find(|known| known.eq_ignore_ascii_case(capability)).filter(is_allowed);
        self.required.extend(known);
        known.is_some()
    }

    /// Enables an extension for `ihave`, which compares names exactly, and fails for the extensions that change how
    /// strings are read (RFC 5463 §4).
    pub(super) fn enable_late(&mut self, capability: &str) -> bool {
        !matches!(capability, "variables" | "encoded-character")
            && CAPABILITIES.contains(&capability)
            && self.require(capability)
    }

    /// Keeps the extensions that `ihave` has enabled in a block, for the rest of the script (RFC 5463 §4).
    /// Leaves out `enotify` if it would change the meaning of later commands.
    pub(super) fn keep_extensions(&mut self, inner: &Self) {
        for &capability in &inner.required {
            if capability != "enotify" || !self.has("notify") {
                self.required.insert(capability);
            }
        }
    }

    pub(super) fn has(&self, capability: &str) -> bool {
        self.required.contains(capability)
    }

    /// Fails unless the script requires one of the extensions.
    pub(super) fn needs(&self, arguments: &Arguments<'_>, any_of: &[&str]) -> Result<(), ScriptError> {
        match any_of.iter().any(|capability| self.has(capability)) {
            true => Ok(()),
            false => Err(arguments.error(format!("require \"{}\" is missing", any_of[0]))),
        }
    }

    /// Removes a tag from the arguments, and returns whether it was there. The tag is an error unless the
    /// script requires one of the extensions in `any_of`.
    pub(super) fn tag(
        &self,
        arguments: &mut Arguments<'_>,
        name: &str,
        any_of: &[&str],
    ) -> Result<bool, ScriptError> {
        let found = arguments.tag(name);
        if found {
            self.needs(arguments, any_of)?;
        }
        Ok(found)
    }

    pub(super) fn text(&self, arguments: &Arguments<'_>, source: &str) -> Result<Template, ScriptError> {
        let decoded = match self.has("encoded-character") {
            true => template::decode_characters(source).map_err(|reason| arguments.error(reason))?,
            false => source.to_owned(),
        };
        Ok(match self.has("variables") {
            true => Template::parse(decoded),
            false => Template::constant(decoded),
        })
    }

    pub(super) fn texts(
        &self,
        arguments: &Arguments<'_>,
        sources: &[String],
    ) -> Result<Vec<Template>, ScriptError> {
        sources.iter().map(|source| self.text(arguments, source)).collect()
    }

    /// Reads the string that follows a tag. Returns `None` if the tag is absent.
    pub(super) fn tagged_text(
        &self,
        arguments: &mut Arguments<'_>,
        name: &str,
    ) -> Result<Option<Template>, ScriptError> {
        let found = arguments.tagged_string(name)?;
        found.map(|source| self.text(arguments, source)).transpose()
    }

    /// Reads the name of a variable that a command or test uses.
    pub(super) fn variable(&self, arguments: &Arguments<'_>, name: &str) -> Result<Variable, ScriptError> {
        match Variable::parse(name) {
            Some(Variable::Global(_)) if !self.has("include") => {
                Err(arguments.error("require \"include\" is missing"))
            }
            Some(variable @ (Variable::Named(_) | Variable::Global(_))) => Ok(variable),
            Some(Variable::Match(_)) | None => {
                Err(arguments.error(format!("invalid variable name {name:?}")))
            }
        }
    }

    /// Like [`Self::matching`], but for the tests that can also compare with address lists (RFC 6134 §2.2).
    pub(super) fn matching_or_list(&self, arguments: &mut Arguments<'_>) -> Result<Matching, ScriptError> {
        if !self.tag(arguments, "list", &["extlists"])? {
            return self.matching(arguments);
        }
        let others = ["comparator", "is", "contains", "matches", "regex", "value", "count"];
        match others.into_iter().find(|other| arguments.tag(other)) {
            Some(other) => Err(arguments.error(format!(":list excludes :{other}"))),
            None => {
                let match_type = MatchType::List;
                let comparator = Comparator::AsciiCasemap;
                Ok(Matching { match_type, comparator, keys: Vec::new() })
            }
        }
    }

    /// Reads the match type and the comparator. The keys are added later by [`Self::with_keys`].
    pub(super) fn matching(&self, arguments: &mut Arguments<'_>) -> Result<Matching, ScriptError> {
        let comparator = match arguments.tagged_string("comparator")? {
            None | Some("i;ascii-casemap" | "i;unicode-casemap") => Comparator::AsciiCasemap,
            Some("i;octet") => Comparator::Octet,
            Some("i;ascii-numeric") => {
                self.needs(arguments, &["comparator-i;ascii-numeric"])?;
                Comparator::AsciiNumeric
            }
            Some(other) => return Err(arguments.error(format!("unknown comparator {other:?}"))),
        };
        let value = arguments.tagged_string("value")?;
        let count = arguments.tagged_string("count")?;
        let plain = arguments.one_tag(&[
            ("is", MatchType::Is),
            ("contains", MatchType::Contains),
            ("matches", MatchType::Matches),
            ("regex", MatchType::Regex),
        ])?;
        let relation = |name: &str| {
            let unknown = || arguments.error(format!("unknown relation {name:?}"));
            Relation::parse(name).ok_or_else(unknown)
        };
        let match_type = match (plain, value, count) {
            (None, None, None) => MatchType::Is,
            (Some(plain), None, None) => plain,
            (None, Some(name), None) => MatchType::Value(relation(name)?),
            (None, None, Some(name)) => MatchType::Count(relation(name)?),
            _ => return Err(arguments.error("only one match type is allowed")),
        };
        match match_type {
            MatchType::Value(_) | MatchType::Count(_) => self.needs(arguments, &["relational"])?,
            MatchType::Regex => self.needs(arguments, &["regex"])?,
            _ => {}
        }
        let is_numeric = comparator == Comparator::AsciiNumeric;
        if is_numeric && matches!(match_type, MatchType::Contains | MatchType::Matches | MatchType::Regex) {
            return Err(arguments.error("i;ascii-numeric does not support :contains, :matches or :regex"));
        }
        Ok(Matching { match_type, comparator, keys: Vec::new() })
    }

    /// Adds the keys to `matching`; compiles constant regular expressions.
    pub(super) fn with_keys(
        &self,
        arguments: &Arguments<'_>,
        matching: Matching,
        keys: &[String],
    ) -> Result<Matching, ScriptError> {
        let key = |text: Template| {
            let compiled = match matching.match_type == MatchType::Regex && text.is_constant() {
                true => self.regexes.borrow_mut().add(&text.source, matching.comparator),
                false => Ok(None),
            };
            let regex = compiled.map_err(|reason| arguments.error(reason))?.map(Box::new);
            Ok(Key { text, regex })
        };
        let keys = self.texts(arguments, keys)?.into_iter().map(key).collect::<Result<_, ScriptError>>()?;
        Ok(Matching { keys, ..matching })
    }

    /// Reads `:index` and `:last`. `any_of` lists the extensions that define these tags.
    pub(super) fn index(
        &self,
        arguments: &mut Arguments<'_>,
        any_of: &[&str],
    ) -> Result<Option<Index>, ScriptError> {
        let number = arguments.tagged_number("index")?;
        let from_last = arguments.tag("last");
        if number.is_some() || from_last {
            self.needs(arguments, any_of)?;
        }
        match number {
            None if from_last => Err(arguments.error(":last needs :index")),
            None => Ok(None),
            Some(0) => Err(arguments.error(":index counts from 1")),
            Some(number) => {
                Ok(Some(Index { number: usize::try_from(number).unwrap_or(usize::MAX), from_last }))
            }
        }
    }
}
