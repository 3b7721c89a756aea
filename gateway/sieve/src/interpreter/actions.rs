//! Carries out actions: adds them to the outcome, and changes variables, flags and the header.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::fields::select;
use super::flags::SIEVE_FLAGS;
use super::state::{SIEVE_STRING_OCTETS, State, Step, Stop};
use crate::body_view::SIEVE_BODY_OCTETS;
use crate::folders;
use crate::header_view::SIEVE_HEADER_EDITS;
use crate::meter::{Held, ITEM_OCTETS};
use crate::outcome::{
    Action, Destination, Filing, HeaderEdit, Notification, OUTCOME_COPIES, Reply, SIEVE_ACTIONS_OCTETS,
};
use crate::program::{Command, FileInto, Index, Matching, Modifier, Notify, Vacation};
use crate::targets::{self, Mailto};
use crate::template::{Template, Variable};

/// Maximum actions of a Sieve script for one message, so that a loop in the script cannot file a thousand
/// copies.
pub const SIEVE_ACTIONS: usize = 32;
/// Maximum addresses to which a Sieve script redirects one message.
pub const SIEVE_REDIRECTS: usize = 10;

/// Header fields that scripts cannot change, because the fields record what has happened to the message
/// (RFC 5293 §6).
const PROTECTED_FIELDS: [&str; 5] =
    ["Received", "Auto-Submitted", "Authentication-Results", "Return-Path", "Delivered-To"];

/// Maximum length of the value of an added field, in octets. A value of this length fits on one line with the
/// field's name.
const FIELD_VALUE_OCTETS: usize = 900;

impl State<'_> {
    pub(super) fn action(&mut self, command: &Command) -> Step<()> {
        match command {
            Command::Keep { flags } => {
                self.implicit_keep = false;
                self.file(Destination::Keep, flags.as_deref())
            }
            Command::FileInto(file_into) => self.file_into(file_into),
            Command::Redirect { address, copy } => {
                self.implicit_keep &= *copy;
                self.redirect(&self.expand(address)?)
            }
            Command::Discard => {
                self.implicit_keep = false;
                Ok(())
            }
            Command::Reject { reason, is_exact } => {
                self.implicit_keep = false;
                self.add(Action::Reject { reason: self.expand(reason)?, is_exact: *is_exact })
            }
            Command::Set { variable, modifiers, value } => {
                let value = self.expand(value)?;
                self.set_modified(variable, value, modifiers)
            }
            Command::ExtractText { variable, modifiers, characters } => {
                // Only the length of a text needs more of it than fits into a variable.
                let is_length = matches!(modifiers[..], [Modifier::Length]);
                let most = if is_length { SIEVE_BODY_OCTETS } else { SIEVE_STRING_OCTETS };
                let mut text = match self.frame.part {
                    Some(part) => self.parts()?.text(part, most, &self.meter)?,
                    None => String::new(),
                };
                self.meter.work(text.len())?;
                text.truncate(text.char_indices().nth(*characters).map_or(text.len(), |(end, _)| end));
                self.set_modified(variable, text, modifiers)
            }
            Command::Flags { change, variable, flags } => {
                self.change_flags(*change, variable.as_ref(), flags)
            }
            Command::Vacation(vacation) => self.vacation(vacation),
            Command::Notify(notify) => self.notify(notify),
            Command::Denotify { importance, matching } => self.denotify(*importance, matching.as_ref()),
            Command::AddHeader { last, name, value } => self.add_header(*last, name, value),
            Command::DeleteHeader { index, name, matching } => {
                self.delete_header(*index, name, matching.as_ref())
            }
            Command::Error(reason) => Err(Stop::Failed(self.expand(reason)?)),
            Command::If(_)
            | Command::Stop
            | Command::Return
            | Command::ForEveryPart(_)
            | Command::Break(_)
            | Command::Include(_)
            | Command::Global(_) => Ok(()),
        }
    }

    fn set_modified(&mut self, variable: &Variable, mut value: String, modifiers: &[Modifier]) -> Step<()> {
        for modifier in modifiers {
            self.meter.work(2 * value.len())?;
            // The text grows at most threefold, in a buffer that grows by doubling.
            self.meter.scratch(if *modifier == Modifier::Length { 32 } else { 32 + 6 * value.len() })?;
            value = modify(value, *modifier);
        }
        self.set(variable, &value)
    }

    fn add(&mut self, action: Action) -> Step<()> {
        if self.outcome.actions.len() >= SIEVE_ACTIONS {
            return Err(Stop::Failed(format!("more than {SIEVE_ACTIONS} actions")));
        }
        self.meter.work(self.outcome.actions.len() * SIEVE_FLAGS)?;
        if self.own_actions().iter().chain([&action]).map(Action::octets).sum::<usize>()
            > SIEVE_ACTIONS_OCTETS
        {
            return Err(Stop::Failed(format!(
                "the texts of the actions exceed {SIEVE_ACTIONS_OCTETS} octets"
            )));
        }
        self.meter.hold_more(Held::Outcome, held_octets(&action))?;
        self.outcome.actions.push(action);
        Ok(())
    }

    /// Files a copy, unless the destination folder already gets one (RFC 5228 §2.10.3). The last flags win
    /// (RFC 5232 §3).
    pub(super) fn file(&mut self, destination: Destination, flags: Option<&[Template]>) -> Step<()> {
        let is_same = |action: &Action| matches!(action, Action::File(one) if one.destination == destination);
        let known = self.outcome.actions.iter().position(is_same);
        let mut flags = self.flags_of_copy(flags)?;
        if let Some(position) = known.filter(|position| *position >= self.first_action) {
            let action = &mut self.outcome.actions[position];
            self.meter.hold_less(Held::Outcome, held_octets(action));
            if let Action::File(filing) = action {
                filing.flags = flags;
            }
            return Ok(self.meter.hold_more(Held::Outcome, held_octets(action))?);
        }
        // If an earlier script in the chain filed a copy in this folder, this script's copy replaces it and
        // inherits its flags.
        if let Some(Action::File(earlier)) = known.map(|position| self.outcome.actions.remove(position)) {
            self.first_action -= 1;
            let new: Vec<String> = earlier.flags.into_iter().filter(|flag| !flags.contains(flag)).collect();
            flags.extend(new);
        }
        let edits = self.outcome.edits.len();
        self.add(Action::File(Filing { destination, flags, edits }))
    }

    fn file_into(&mut self, file_into: &FileInto) -> Step<()> {
        let wanted = self.expand(&file_into.folder)?;
        let all = self.folders()?;
        folders::charge(all, &wanted, &self.meter)?;
        let special_use = self.expand_some(file_into.special_use.as_ref())?;
        let by_use = special_use.and_then(|wanted| {
            let has = |one: &String| one.eq_ignore_ascii_case(&wanted);
            all.iter().find(|folder| folder.special_use.as_ref().is_some_and(has))
        });
        let id = self.expand_some(file_into.mailbox_id.as_ref())?;
        let by_id = id.and_then(|id| all.iter().find(|folder| folder.id == id));
        let found = by_use.or(by_id).or_else(|| folders::find(all, &wanted));
        // Junk can have any sender and subject, so only a rule that has tested for it takes it out of Junk.
        let stays_in_junk = self.facts.is_junk
            && !self.knows_verdict.get()
            && found.is_none_or(|folder| folder.special_use.as_deref() != Some("\\Junk"));
        let destination = match found {
            _ if stays_in_junk => Destination::Keep,
            Some(folder) => Destination::Folder(folder.name.clone()),
            None if file_into.create => Destination::NewFolder(folders::new_name(&wanted)),
            None => return Err(Stop::Failed(format!("fileinto: there is no folder {wanted:?}"))),
        };
        self.implicit_keep &= file_into.copy;
        self.file(destination, file_into.flags.as_deref())
    }

    fn redirect(&mut self, text: &str) -> Step<()> {
        targets::charge(text, &self.meter)?;
        let address =
            targets::address(text).ok_or_else(|| format!("redirect: {text:?} is not a mail address"))?;
        let is_redirect = |action: &&Action| matches!(action, Action::Redirect { .. });
        let mut redirects = self.outcome.actions.iter().filter(is_redirect);
        if redirects
            .clone()
            .any(|one| matches!(one, Action::Redirect { address: known, .. } if *known == address))
        {
            return Ok(());
        }
        if redirects.nth(SIEVE_REDIRECTS - 1).is_some() {
            return Err(Stop::Failed(format!("more than {SIEVE_REDIRECTS} redirects")));
        }
        let edits = self.outcome.edits.len();
        self.add(Action::Redirect { address, edits })
    }

    fn vacation(&mut self, vacation: &Vacation) -> Step<()> {
        let is_reply = |action: &Action| matches!(action, Action::Reply(_));
        if self.own_actions().iter().any(is_reply) {
            return Err(Stop::Failed("only one vacation reply is allowed".into()));
        }
        // The reply of a later script replaces the reply of an earlier script, such as the domain's script.
        if let Some(earlier) = self.outcome.actions.iter().position(is_reply) {
            self.outcome.actions.remove(earlier);
            self.first_action -= 1;
        }
        let named = [&vacation.handle, &vacation.subject, &vacation.from].into_iter().flatten();
        // The key quotes its texts, which makes an octet up to six, in a buffer that grows by doubling.
        self.meter.scratch(named.chain([&vacation.reason]).map(|one| 64 + 18 * one.source.len()).sum())?;
        // The key that identifies the reply is built from the strings before variables are expanded. So a
        // reply that contains `${subject}` counts as the same reply for every subject (RFC 5230 §4.2).
        let source = |template: &Option<Template>| template.as_ref().map(|one| one.source.clone());
        let key = match &vacation.handle {
            Some(handle) => format!("handle {}", handle.source),
            None => {
                let subject = source(&vacation.subject);
                let from = source(&vacation.from);
                format!("{:?}", (subject, from, vacation.mime, &vacation.reason.source))
            }
        };
        let reply = Reply {
            key,
            seconds: vacation.seconds,
            subject: self.expand_some(vacation.subject.as_ref())?,
            from: self.expand_some(vacation.from.as_ref())?,
            addresses: self.expand_all(&vacation.addresses)?,
            is_mime: vacation.mime,
            edits: self.outcome.edits.len(),
            text: self.expand(&vacation.reason)?,
        };
        self.add(Action::Reply(reply))
    }

    pub(super) fn mailto(&self, uri: &str) -> Step<Result<Mailto, String>> {
        targets::charge(uri, &self.meter)?;
        Ok(Mailto::parse(uri))
    }

    fn notify(&mut self, notify: &Notify) -> Step<()> {
        let method = self.expand(&notify.method)?;
        let mailto = self.mailto(&method)?.map_err(|reason| format!("notify: {reason}"))?;
        let importance = self.expand_some(notify.importance.as_ref())?;
        let importance = match importance.as_deref().map(str::trim) {
            Some("1") => 1,
            Some("3") => 3,
            None | Some("2") => 2,
            Some(other) => return Err(Stop::Failed(format!("notify: invalid importance {other:?}"))),
        };
        let mut message = self.expand_some(notify.message.as_ref())?;
        if notify.has_marks {
            message = message.map(|message| self.replace_marks(&message)).transpose()?;
        }
        let from = self.expand_some(notify.from.as_ref())?;
        let id = self.expand_some(notify.id.as_ref())?;
        self.add(Action::Notify(Notification { mailto, from, message, importance, id }))
    }

    /// Replaces placeholders such as `$subject$` in the notification texts of old scripts. Inserted text is
    /// not searched for placeholders. The result has at most `SIEVE_STRING_OCTETS`.
    fn replace_marks(&self, message: &str) -> Step<String> {
        let from = self.first_text("from")?;
        let subject = self.first_text("subject")?;
        self.meter.work(4 * message.len() + SIEVE_STRING_OCTETS)?;
        self.meter.scratch(6 * SIEVE_STRING_OCTETS)?;
        let marks =
            [("$env-from$", self.facts.sender), ("$from$", from.as_str()), ("$subject$", subject.as_str())];
        let mut text = String::new();
        let mut rest = message;
        while !rest.is_empty() && text.len() < SIEVE_STRING_OCTETS {
            let found = marks.iter().copied().find(|&(mark, _)| rest.starts_with(mark));
            let character = &rest[..rest.chars().next().map_or(0, char::len_utf8)];
            let (read, written) = found.unwrap_or((character, character));
            text.push_str(&written[..written.floor_char_boundary(SIEVE_STRING_OCTETS)]);
            rest = &rest[read.len()..];
        }
        Ok(text[..text.floor_char_boundary(SIEVE_STRING_OCTETS)].to_owned())
    }

    fn denotify(&mut self, importance: Option<u8>, matching: Option<&Matching>) -> Step<()> {
        for action in self.outcome.actions.split_off(self.first_action) {
            let is_meant = match (&action, matching) {
                (Action::Notify(one), _) if importance.is_some_and(|wanted| wanted != one.importance) => {
                    false
                }
                (Action::Notify(one), Some(matching)) => self.is_match(matching, one.id.as_slice())?,
                (Action::Notify(_), None) => true,
                _ => false,
            };
            self.meter.work(32)?;
            match is_meant {
                true => self.meter.hold_less(Held::Outcome, held_octets(&action)),
                false => self.outcome.actions.push(action),
            }
        }
        Ok(())
    }

    fn edit(&mut self, edit: HeaderEdit) -> Step<()> {
        if self.outcome.edits.len() >= self.earlier_edits + SIEVE_HEADER_EDITS {
            return Err(Stop::Failed(format!("more than {SIEVE_HEADER_EDITS} header changes")));
        }
        self.meter.work(4096 + self.header.entries())?;
        self.meter.hold_more(Held::Outcome, edit.held_octets())?;
        self.header.apply(&edit);
        self.outcome.edits.push(edit);
        Ok(())
    }

    fn add_header(&mut self, last: bool, name: &Template, value: &Template) -> Step<()> {
        let name = self.expand(name)?;
        let value = self.expand(value)?;
        if is_protected(&name) {
            return Ok(());
        }
        let is_printable = name.bytes().all(|octet| (33..=126).contains(&octet) && octet != b':');
        if !is_printable || name.is_empty() || name.len() > FIELD_VALUE_OCTETS {
            return Err(Stop::Failed(format!("addheader: invalid field name {name:?}")));
        }
        self.meter.scratch(value.len() * (1 + 3 * size_of::<&str>()))?;
        let value = value.split(['\r', '\n', '\0']).map(str::trim).collect::<Vec<_>>().join(" ");
        if value.len() > FIELD_VALUE_OCTETS {
            return Err(Stop::Failed(format!("addheader: value exceeds {FIELD_VALUE_OCTETS} octets")));
        }
        self.edit(HeaderEdit::Add { last, name, value: value.trim().to_owned() })
    }

    fn delete_header(
        &mut self,
        index: Option<Index>,
        name: &Template,
        matching: Option<&Matching>,
    ) -> Step<()> {
        let name = self.expand(name)?;
        if is_protected(&name) {
            return Ok(());
        }
        let fields = self.message_fields(&name)?;
        let fields = index.map_or(&fields[..], |index| select(&fields, index));
        self.meter.scratch(fields.len() * 2 * ITEM_OCTETS)?;
        let mut texts = Vec::with_capacity(fields.len());
        for field in fields {
            let text = matching.map(|_| field.charged_text(&self.meter)).transpose()?;
            texts.push((field.position, text));
        }
        // Delete from the end, so that the earlier positions stay valid.
        for (position, text) in texts.into_iter().rev() {
            let is_match = match matching {
                Some(matching) => self.matches(matching, text.as_slice())?,
                None => true,
            };
            if is_match {
                self.edit(HeaderEdit::Delete(position))?;
            }
        }
        Ok(())
    }
}

/// Returns the memory that is charged for an action in the outcome, in octets.
fn held_octets(action: &Action) -> usize {
    OUTCOME_COPIES * (size_of::<Action>() + action.octets())
}

fn is_protected(name: &str) -> bool {
    PROTECTED_FIELDS.iter().any(|known| known.eq_ignore_ascii_case(name))
}

/// Applies a modifier of `set`.
fn modify(text: String, modifier: Modifier) -> String {
    let first = |change: fn(&char) -> char| {
        let mut characters = text.chars();
        characters.next().map(|first| change(&first)).into_iter().chain(characters).collect()
    };
    let quote = |special: &str| {
        let quoted = |one: char| special.contains(one).then_some('\\').into_iter().chain([one]);
        text.chars().flat_map(quoted).collect()
    };
    match modifier {
        Modifier::Lower => text.to_ascii_lowercase(),
        Modifier::Upper => text.to_ascii_uppercase(),
        Modifier::LowerFirst => first(char::to_ascii_lowercase),
        Modifier::UpperFirst => first(char::to_ascii_uppercase),
        Modifier::QuoteWildcard => quote("*?\\"),
        Modifier::QuoteRegex => regex_syntax::escape(&text),
        Modifier::Length => text.chars().count().to_string(),
        Modifier::EncodeUrl => {
            // All but the unreserved characters of RFC 3986 §2.3.
            const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
            let mut encoded = String::with_capacity(3 * text.len());
            encoded.extend(utf8_percent_encode(&text, ESCAPED));
            encoded
        }
    }
}
