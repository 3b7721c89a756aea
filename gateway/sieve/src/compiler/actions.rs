//! Checks and compiles the actions of a script.

use super::conditions::flag_variable;
use super::scope::{Author, Scope};
use crate::arguments::Arguments;
use crate::error::ScriptError;
use crate::program::{Command, FileInto, FlagChange, Matching, Modifier, Notify, Vacation};
use crate::syntax::{Argument, Node};
use crate::targets::{self, Mailto};
use crate::template::{Template, Variable};

type Result<T> = std::result::Result<T, ScriptError>;

const FLAGS: [&str; 2] = ["imap4flags", "imapflags"];

/// Checks an action. Returns `None` if no action has this name.
pub(super) fn action(scope: &Scope, node: &Node) -> Result<Option<Command>> {
    let mut arguments = Arguments::new(node);
    let found = match node.name.as_str() {
        "keep" => Command::Keep { flags: flags(scope, &mut arguments)? },
        "fileinto" => file_into(scope, &mut arguments)?,
        "redirect" => redirect(scope, &mut arguments)?,
        "discard" => Command::Discard,
        "reject" | "ereject" => {
            scope.needs(&arguments, &[&node.name])?;
            Command::Reject {
                reason: text(scope, &mut arguments, "the reason")?,
                is_exact: node.name == "reject",
            }
        }
        "set" => set(scope, &mut arguments)?,
        "extracttext" => extract_text(scope, &mut arguments)?,
        "setflag" => change_flags(scope, &mut arguments, FlagChange::Set)?,
        "addflag" => change_flags(scope, &mut arguments, FlagChange::Add)?,
        "removeflag" => change_flags(scope, &mut arguments, FlagChange::Remove)?,
        "mark" | "unmark" => {
            scope.needs(&arguments, &["imapflags"])?;
            let change = if node.name == "mark" { FlagChange::Add } else { FlagChange::Remove };
            Command::Flags { change, variable: None, flags: vec![Template::constant("\\Flagged")] }
        }
        "vacation" => vacation(scope, &mut arguments)?,
        "notify" => notify(scope, &mut arguments)?,
        "denotify" => denotify(scope, &mut arguments)?,
        "addheader" => add_header(scope, &mut arguments)?,
        "deleteheader" => delete_header(scope, &mut arguments)?,
        "error" => {
            scope.needs(&arguments, &["ihave"])?;
            Command::Error(text(scope, &mut arguments, "the message")?)
        }
        _ => return Ok(None),
    };
    arguments.finish()?;
    Ok(Some(found))
}

fn text(scope: &Scope, arguments: &mut Arguments<'_>, wanted: &str) -> Result<Template> {
    let source = arguments.string(wanted)?;
    scope.text(arguments, source)
}

fn flags(scope: &Scope, arguments: &mut Arguments<'_>) -> Result<Option<Vec<Template>>> {
    let Some(sources) = arguments.tagged_strings("flags")? else { return Ok(None) };
    scope.needs(arguments, &FLAGS)?;
    scope.texts(arguments, sources).map(Some)
}

fn file_into(scope: &Scope, arguments: &mut Arguments<'_>) -> Result<Command> {
    scope.needs(arguments, &["fileinto"])?;
    let copy = scope.tag(arguments, "copy", &["copy"])?;
    let create = scope.tag(arguments, "create", &["mailbox"])? || scope.creates_folders;
    let special_use = scope.tagged_text(arguments, "specialuse")?;
    if special_use.is_some() {
        scope.needs(arguments, &["special-use"])?;
    }
    let mailbox_id = scope.tagged_text(arguments, "mailboxid")?;
    if mailbox_id.is_some() {
        scope.needs(arguments, &["mailboxid"])?;
        if special_use.is_some() {
            return Err(arguments.error("only one of :specialuse, :mailboxid is allowed"));
        }
    }
    let flags = flags(scope, arguments)?;
    let folder = text(scope, arguments, "the folder")?;
    Ok(Command::FileInto(FileInto { folder, copy, create, flags, special_use, mailbox_id }))
}

fn redirect(scope: &Scope, arguments: &mut Arguments<'_>) -> Result<Command> {
    if scope.author == Author::DomainAdmin {
        return Err(arguments.error("only administrators of the server may forward the mail of a domain"));
    }
    let copy = scope.tag(arguments, "copy", &["copy"])?;
    if scope.tag(arguments, "list", &["extlists"])? {
        return Err(arguments.error("cannot redirect to an address list: use a group"));
    }
    let address = text(scope, arguments, "the address")?;
    if scope.checks_addresses() && address.is_constant() && targets::address(&address.source).is_none() {
        return Err(arguments.error(format!("{:?} is not a valid mail address", address.source)));
    }
    Ok(Command::Redirect { address, copy })
}

fn set(scope: &Scope, arguments: &mut Arguments<'_>) -> Result<Command> {
    scope.needs(arguments, &["variables"])?;
    let modifiers = modifiers(scope, arguments)?;
    let name = arguments.string("the variable")?;
    let variable = scope.variable(arguments, name)?;
    Ok(Command::Set { variable, modifiers, value: text(scope, arguments, "the value")? })
}

fn extract_text(scope: &Scope, arguments: &mut Arguments<'_>) -> Result<Command> {
    scope.needs(arguments, &["extracttext"])?;
    scope.needs(arguments, &["variables"])?;
    if scope.loops.is_empty() {
        return Err(arguments.error("is allowed only in foreverypart"));
    }
    let modifiers = modifiers(scope, arguments)?;
    let first = arguments.tagged_number("first")?;
    let characters = first.and_then(|first| usize::try_from(first).ok()).unwrap_or(usize::MAX);
    let name = arguments.string("the variable")?;
    Ok(Command::ExtractText { variable: scope.variable(arguments, name)?, modifiers, characters })
}

/// Reads the modifiers of a value, and returns them in the order in which they are applied.
fn modifiers(scope: &Scope, arguments: &mut Arguments<'_>) -> Result<Vec<Modifier>> {
    let groups: [&[(&str, Modifier)]; 5] = [
        &[("lower", Modifier::Lower), ("upper", Modifier::Upper)],
        &[("lowerfirst", Modifier::LowerFirst), ("upperfirst", Modifier::UpperFirst)],
        &[("quotewildcard", Modifier::QuoteWildcard), ("quoteregex", Modifier::QuoteRegex)],
        &[("encodeurl", Modifier::EncodeUrl)],
        &[("length", Modifier::Length)],
    ];
    let mut modifiers = Vec::new();
    for group in groups {
        modifiers.extend(arguments.one_tag(group)?);
    }
    if modifiers.contains(&Modifier::QuoteRegex) {
        scope.needs(arguments, &["regex"])?;
    }
    if modifiers.contains(&Modifier::EncodeUrl) {
        scope.needs(arguments, &["enotify"])?;
    }
    Ok(modifiers)
}

fn change_flags(scope: &Scope, arguments: &mut Arguments<'_>, change: FlagChange) -> Result<Command> {
    scope.needs(arguments, &FLAGS)?;
    let variable = flag_variable(scope, arguments)?;
    let flags = arguments.strings("the flag")?;
    Ok(Command::Flags { change, variable, flags: scope.texts(arguments, flags)? })
}

fn vacation(scope: &Scope, arguments: &mut Arguments<'_>) -> Result<Command> {
    const DAY: u64 = 24 * 60 * 60;
    scope.needs(arguments, &["vacation", "vacation-seconds"])?;
    let days = arguments.tagged_number("days")?;
    let seconds = arguments.tagged_number("seconds")?;
    if seconds.is_some() {
        scope.needs(arguments, &["vacation-seconds"])?;
    }
    let seconds = match (days, seconds) {
        (Some(_), Some(_)) => return Err(arguments.error("only one of :days, :seconds is allowed")),
        (Some(days), None) => Some(days.max(1).saturating_mul(DAY)),
        (None, seconds) => seconds,
    };
    let subject = scope.tagged_text(arguments, "subject")?;
    let from = scope.tagged_text(arguments, "from")?;
    let handle = scope.tagged_text(arguments, "handle")?;
    let addresses = match arguments.tagged_strings("addresses")? {
        Some(sources) => scope.texts(arguments, sources)?,
        None => Vec::new(),
    };
    let mime = arguments.tag("mime");
    let reason = text(scope, arguments, "the reason")?;
    if mime && reason.is_constant() {
        let header = reason.source.split("\r\n\r\n").next().unwrap_or_default();
        if !header.is_ascii() {
            return Err(arguments.error("the header of a :mime text must be ASCII"));
        }
    }
    let vacation = Vacation { seconds, subject, from, addresses, mime, handle, reason };
    Ok(Command::Vacation(Box::new(vacation)))
}

/// Reads `notify` as RFC 5435 defines it, or in the syntax of the earlier draft, which old scripts use.
fn notify(scope: &Scope, arguments: &mut Arguments<'_>) -> Result<Command> {
    scope.needs(arguments, &["enotify", "notify"])?;
    let message = scope.tagged_text(arguments, "message")?;
    let options = arguments.tagged_strings("options")?.unwrap_or_default();
    if !scope.has("enotify") {
        let method = arguments.tagged_string("method")?;
        if method.is_some_and(|method| !method.eq_ignore_ascii_case("mailto")) {
            return Err(arguments.error("only the mailto method is supported"));
        }
        let id = scope.tagged_text(arguments, "id")?;
        let importance = draft_importance(arguments)?.map(|importance| importance.to_string());
        if options.is_empty() {
            return Err(arguments.error(":options needs the address"));
        }
        let method = scope.text(arguments, &format!("mailto:{}", options.join(",")))?;
        let importance = importance.map(Template::constant);
        let notify = Notify { from: None, importance, message, method, id, has_marks: true };
        return Ok(Command::Notify(Box::new(notify)));
    }
    let from = scope.tagged_text(arguments, "from")?;
    let importance = scope.tagged_text(arguments, "importance")?;
    let method = text(scope, arguments, "the method")?;
    if scope.checks_addresses() && method.is_constant() {
        Mailto::parse(&method.source).map_err(|reason| arguments.error(reason))?;
    }
    let notify = Notify { from, importance, message, method, id: None, has_marks: false };
    Ok(Command::Notify(Box::new(notify)))
}

/// Reads the draft's `:high`, `:normal` or `:low`, and returns it as an importance of RFC 5435 (1 to 3).
fn draft_importance(arguments: &mut Arguments<'_>) -> Result<Option<u8>> {
    arguments.one_tag(&[("high", 1), ("normal", 2), ("low", 3)])
}

/// Reads `denotify [MATCH-TYPE id] [:low / :normal / :high]` of the draft that preceded RFC 5435.
fn denotify(scope: &Scope, arguments: &mut Arguments<'_>) -> Result<Command> {
    scope.needs(arguments, &["notify"])?;
    let importance = draft_importance(arguments)?;
    let matching = scope.matching(arguments)?;
    let matching = match arguments.count() {
        0 => None,
        _ => {
            let keys = arguments.strings("the id")?;
            Some(scope.with_keys(arguments, matching, keys)?)
        }
    };
    Ok(Command::Denotify { importance, matching })
}

/// Fails if `name` is a constant that is not a valid field name (RFC 5322 §3.6.8).
fn check_field_name(arguments: &Arguments<'_>, name: &Template) -> Result<()> {
    let is_valid =
        |name: &str| !name.is_empty() && name.bytes().all(|one| (33..=126).contains(&one) && one != b':');
    match !name.is_constant() || is_valid(&name.source) {
        true => Ok(()),
        false => Err(arguments.error(format!("invalid field name {:?}", name.source))),
    }
}

fn add_header(scope: &Scope, arguments: &mut Arguments<'_>) -> Result<Command> {
    scope.needs(arguments, &["editheader"])?;
    let last = arguments.tag("last");
    let name = text(scope, arguments, "the field name")?;
    check_field_name(arguments, &name)?;
    Ok(Command::AddHeader { last, name, value: text(scope, arguments, "the value")? })
}

fn delete_header(scope: &Scope, arguments: &mut Arguments<'_>) -> Result<Command> {
    scope.needs(arguments, &["editheader"])?;
    let index = scope.index(arguments, &["editheader"])?;
    let matching: Matching = scope.matching(arguments)?;
    let name = text(scope, arguments, "the field name")?;
    check_field_name(arguments, &name)?;
    let matching = match arguments.count() {
        0 => None,
        _ => {
            let keys = arguments.strings("the value")?;
            Some(scope.with_keys(arguments, matching, keys)?)
        }
    };
    Ok(Command::DeleteHeader { index, name, matching })
}

/// Returns the names that `global` declares.
pub(super) fn global(scope: &Scope, node: &Node) -> Result<Command> {
    let mut arguments = Arguments::new(node);
    scope.needs(&arguments, &["include"])?;
    scope.needs(&arguments, &["variables"])?;
    let mut names = Vec::new();
    for name in arguments.strings("the variable")? {
        match Variable::parse(name) {
            Some(Variable::Named(name)) => names.push(name),
            _ => return Err(arguments.error(format!("invalid variable name {name:?}"))),
        }
    }
    arguments.finish()?;
    Ok(Command::Global(names))
}

/// Returns the extensions of a `require` command.
pub(super) fn require(node: &Node) -> Result<&[String]> {
    match &node.arguments[..] {
        [Argument::Strings(list)] if node.tests.is_empty() && node.block.is_none() => Ok(list),
        _ => Err(ScriptError::new(node.line, "require: needs a list of extensions")),
    }
}
