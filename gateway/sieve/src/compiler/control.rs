//! Checks the structure of a script: `require`, `if`, `include` and the order of commands.

use std::rc::Rc;

use super::scope::{Author, Scope};
use super::{actions, conditions};
use crate::arguments::Arguments;
use crate::error::ScriptError;
use crate::program::{Block, Command, Include, Instruction, Key, Test, Vacation};
use crate::syntax::{self, Argument, Node};
use crate::template::Piece;

type Result<T> = std::result::Result<T, ScriptError>;

/// Parses and checks a script. Also returns the memory of the result, in octets.
pub(crate) fn compile(script: &str, author: Author) -> Result<(Block, usize)> {
    let nodes = syntax::parse(script)?;
    let mut scope = Scope::new(script, author);
    let is_require = |node: &&Node| node.name == "require";
    let required = nodes.iter().take_while(is_require).count();
    for node in &nodes[..required] {
        for capability in actions::require(node)? {
            if !scope.require(capability) {
                let reason = match author {
                    Author::Owner | Author::Stored => {
                        format!("require: the extension {capability:?} is not supported")
                    }
                    Author::DomainAdmin => {
                        format!(
                            "require: only administrators of the server may use {capability:?} for a domain"
                        )
                    }
                };
                return Err(ScriptError::new(node.line, reason));
            }
        }
    }
    let commands = block(&mut scope, &nodes[required..])?;
    let regexes_octets = scope.regexes.borrow().kept_octets;
    Ok((commands, regexes_octets + compiled_octets(&nodes, size_of::<Instruction>())))
}

/// Returns the most memory that the nodes take once they are compiled, without regular expressions.
/// `node_octets` is the size of a compiled command or test.
fn compiled_octets(nodes: &[Node], node_octets: usize) -> usize {
    // Lists grow by doubling, and have room for at least four items.
    let text = |text: &String| match text.matches("${").count() {
        0 => text.len(),
        references => 8 + 4 * text.len() + 4 * (references + 1) * size_of::<Piece>(),
    };
    let argument = |argument: &Argument| match argument {
        Argument::Strings(list) => {
            list.len().max(4).next_power_of_two() * size_of::<Key>() + list.iter().map(text).sum::<usize>()
        }
        Argument::Tag(_) | Argument::Number(_) => 8,
    };
    let node = |node: &Node| {
        let own = match node.name.as_str() {
            "else" => size_of::<(Test, Block)>(),
            "vacation" | "notify" | "mark" | "unmark" => size_of::<Vacation>(),
            _ => 0,
        };
        let block = compiled_octets(node.block.as_deref().unwrap_or_default(), size_of::<Instruction>());
        let tests = compiled_octets(&node.tests, size_of::<(Test, Block)>());
        node_octets + own + node.arguments.iter().map(argument).sum::<usize>() + tests + block
    };
    nodes.iter().map(node).sum()
}

fn block(scope: &mut Scope, nodes: &[Node]) -> Result<Block> {
    let mut block = Block::with_capacity(nodes.len());
    let mut rest = nodes;
    while let Some((node, after)) = rest.split_first() {
        let branches = after.iter().take_while(|next| matches!(next.name.as_str(), "elsif" | "else")).count();
        let (line, command) = match node.name.as_str() {
            "if" => (node.line, condition(scope, &rest[..=branches])?),
            "foreverypart" => (node.line, for_every_part(scope, node)?),
            _ => (node.line, command(scope, node)?),
        };
        let (checked, later) = rest.split_at(if node.name == "if" { branches + 1 } else { 1 });
        // Skip the commands after a guard such as `if not ihave "x" { stop; }`. They never run, and may use
        // an unknown extension (RFC 5463 §4).
        let is_last = checked.iter().any(asks_for_extension) && leaves_block(&command);
        rest = if is_last { &[] } else { later };
        block.push(Instruction { line, command });
    }
    Ok(block)
}

/// Returns whether the command leaves its block for every message.
fn leaves_block(command: &Command) -> bool {
    let Command::If(branches) = command else {
        return matches!(command, Command::Stop | Command::Return | Command::Break(_) | Command::Error(_));
    };
    for (test, commands) in branches {
        match conditions::known_result(test) {
            Some(false) => {}
            _ if !commands.iter().any(|one| leaves_block(&one.command)) => return false,
            Some(true) => return true,
            None => {}
        }
    }
    false
}

/// Checks `if` with its `elsif` and `else`.
fn condition(scope: &mut Scope, nodes: &[Node]) -> Result<Command> {
    let mut branches = Vec::with_capacity(nodes.len());
    let mut has_else = false;
    let mut is_decided = false;
    for node in nodes {
        let arguments = Arguments::new(node);
        if has_else {
            return Err(arguments.error("cannot follow else"));
        }
        let Some(commands) = &node.block else { return Err(arguments.error("needs a block in braces")) };
        let mut inner = scope.clone();
        let test = match (node.name.as_str(), &node.tests[..]) {
            ("else", []) => Test::Constant(true),
            ("else", _) => return Err(arguments.error("cannot have a test")),
            (_, [_]) if is_decided => Test::Constant(false),
            (_, [test]) => conditions::test(&mut inner, test)?,
            _ => return Err(arguments.error("needs one test")),
        };
        has_else = node.name == "else";
        arguments.finish()?;
        // Skip a branch that `ihave` rules out, in its own test or in an earlier one. The branch may use an
        // unsupported extension, and this server cannot check that extension's commands (RFC 5463 §4).
        let guard = conditions::known_result(&test).filter(|_| asks_for_extension(node));
        let is_skipped = is_decided || guard == Some(false);
        is_decided |= guard == Some(true);
        let commands = if is_skipped { Block::new() } else { block(&mut inner, commands)? };
        scope.keep_extensions(&inner);
        if !matches!(test, Test::Constant(false)) {
            branches.push((test, commands));
        }
    }
    Ok(Command::If(branches))
}

/// Checks a loop over the MIME parts (RFC 5703 §3).
fn for_every_part(scope: &mut Scope, node: &Node) -> Result<Command> {
    let mut arguments = Arguments::new(node);
    scope.needs(&arguments, &["foreverypart", "extracttext"])?;
    let name = arguments.tagged_string("name")?.map(Rc::from);
    let Some(commands) = &node.block else { return Err(arguments.error("needs a block in braces")) };
    if !node.tests.is_empty() {
        return Err(arguments.error("cannot have a test"));
    }
    arguments.finish()?;
    let mut inner = scope.clone();
    inner.loops.push(name);
    let commands = block(&mut inner, commands)?;
    scope.keep_extensions(&inner);
    Ok(Command::ForEveryPart(commands))
}

/// Checks a `break` command, and determines how many loops it leaves.
fn leave_loop(scope: &Scope, node: &Node) -> Result<Command> {
    let mut arguments = Arguments::new(node);
    scope.needs(&arguments, &["foreverypart", "extracttext"])?;
    let name = arguments.tagged_string("name")?;
    let is_meant = |one: &Option<Rc<str>>| name.is_none() || one.as_deref() == name;
    let Some(position) = scope.loops.iter().rev().position(is_meant) else {
        return Err(arguments.error("there is no such loop around it"));
    };
    arguments.finish()?;
    Ok(Command::Break(position + 1))
}

fn asks_for_extension(node: &Node) -> bool {
    node.name == "ihave" || node.tests.iter().any(asks_for_extension)
}

fn command(scope: &mut Scope, node: &Node) -> Result<Command> {
    let error = |reason: String| Err(ScriptError::new(node.line, reason));
    if let Some(test) = node.tests.first() {
        return error(format!("{}: a semicolon is missing before {}", node.name, test.name));
    }
    if node.block.is_some() {
        return error(format!("{}: cannot have a block", node.name));
    }
    match node.name.as_str() {
        "stop" | "return" => {
            let arguments = Arguments::new(node);
            if node.name == "return" {
                scope.needs(&arguments, &["include"])?;
            }
            arguments.finish()?;
            Ok(if node.name == "stop" { Command::Stop } else { Command::Return })
        }
        "break" => leave_loop(scope, node),
        "include" => include(scope, node),
        "global" => actions::global(scope, node),
        "require" => error("require: must be at the beginning of the script".into()),
        "elsif" | "else" => error(format!("{}: must follow if or elsif", node.name)),
        name => match actions::action(scope, node)? {
            Some(command) => Ok(command),
            None => error(format!("unknown command {name}")),
        },
    }
}

fn include(scope: &Scope, node: &Node) -> Result<Command> {
    let mut arguments = Arguments::new(node);
    scope.needs(&arguments, &["include"])?;
    let is_global = arguments.one_tag(&[("personal", false), ("global", true)])?.unwrap_or(false);
    let once = arguments.tag("once");
    let optional = arguments.tag("optional");
    let name = arguments.string("the script")?.to_owned();
    arguments.finish()?;
    Ok(Command::Include(Include { is_global, once, optional, name }))
}
