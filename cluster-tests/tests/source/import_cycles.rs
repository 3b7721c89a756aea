//! Checks that the modules of a crate, files and folders alike, have no import cycles, direct or indirect.
//! Tests are exempt, and so are `mod.rs` and `lib.rs`. An item that `mod.rs` or `lib.rs` re-exports counts as
//! imported from the file that defines the item.

use std::collections::{BTreeMap, BTreeSet};

use super::source_rules::{offenders, sources};

/// Path of a module or an item, beginning with its package.
type ItemPath = Vec<String>;

/// For each file or folder, the files or folders that it imports from, with the names of the items.
type Imports = BTreeMap<String, BTreeMap<String, BTreeSet<String>>>;

/// A path that a file uses.
struct UsedPath<'a> {
    names: Vec<&'a str>,
    /// Name under which the file re-exports the item.
    exported: Option<&'a str>,
}

fn is_for_tests(path: &str) -> bool {
    let names = ["tests", "testing", "conformance", "simulation", "fuzzing"];
    let is_named =
        |part: &str| names.contains(&part) || part.starts_with("test_") || part.ends_with("_tests");
    !path.contains("/src/") || path.split(['/', '.']).any(is_named)
}

fn only_lists_modules(path: &str) -> bool {
    path.ends_with("/mod.rs") || path.ends_with("/lib.rs")
}

fn module_of(path: &str) -> ItemPath {
    let (package, file) = path.split_once("/src/").expect("a file below src");
    let modules = file.trim_end_matches(".rs").split('/').filter(|name| !["mod", "lib"].contains(name));
    [format!("sterna_{}", package.replace('/', "_"))].into_iter().chain(modules.map(str::to_owned)).collect()
}

/// Returns the text without comments and without items that are built only for tests.
fn code(text: &str) -> String {
    let indentation = |line: &str| line.len() - line.trim_start().len();
    let mut code = String::new();
    let mut lines = text.lines();
    while let Some(line) = lines.next() {
        if ["#[cfg(test)]", "#[cfg(any(test"].iter().any(|start| line.trim_start().starts_with(start)) {
            lines.find(|end| indentation(end) == indentation(line) && end.ends_with([';', ',', '}']));
        } else {
            code.extend([line.split("//").next().unwrap_or_default(), "\n"]);
        }
    }
    code
}

fn is_word(token: &str) -> bool {
    token.starts_with(|first: char| first.is_alphanumeric() || first == '_')
}

/// Splits code into words, `::` and other single characters.
fn tokens(mut code: &str) -> Vec<&str> {
    let mut tokens = Vec::new();
    while let Some(first) = code.trim_start().chars().next() {
        code = code.trim_start();
        let length = match first {
            ':' if code.starts_with("::") => 2,
            _ if is_word(code) => {
                code.find(|next: char| !next.is_alphanumeric() && next != '_').unwrap_or(code.len())
            }
            _ => first.len_utf8(),
        };
        tokens.push(&code[..length]);
        code = &code[length..];
    }
    tokens
}

/// Returns the paths of a `use` declaration.
fn declared<'a>(declaration: &[&'a str], is_public: bool) -> Vec<UsedPath<'a>> {
    let mut path = Vec::new();
    let mut braces = vec![0];
    let mut found = Vec::new();
    for token in declaration {
        match *token {
            "::" => {}
            "{" => braces.push(path.len()),
            "," | "}" | ";" => {
                if path.len() > braces[braces.len() - 1] {
                    let names = path.split(|name| *name == "as").next().unwrap_or_default().to_vec();
                    found.push(UsedPath { names, exported: path.last().copied().filter(|_| is_public) });
                }
                if *token == "}" {
                    braces.pop();
                }
                path.truncate(braces[braces.len() - 1]);
            }
            name => path.push(name),
        }
    }
    found
}

/// Returns the paths in the code's `use` declarations, and the qualified paths in the rest of the code.
fn used_paths(code: &str) -> Vec<UsedPath<'_>> {
    let tokens = tokens(code);
    let (mut rest, mut before, mut found) = (&tokens[..], ";", Vec::new());
    while let [first, after @ ..] = rest {
        rest = after;
        let is_root = ["crate", "self", "super"].contains(first) || first.starts_with("sterna_");
        if *first == "use"
            && [";", "{", "}", "]", ")", "pub"].contains(&before)
            && let Some(end) = after.iter().position(|token| *token == ";")
        {
            found.extend(declared(&after[..=end], ["pub", ")"].contains(&before)));
            rest = &after[end..];
        } else if is_root && after.first() == Some(&"::") && !["::", "$"].contains(&before) {
            let more = after.chunks_exact(2).take_while(|pair| pair[0] == "::" && is_word(pair[1]));
            let names = [*first].into_iter().chain(more.map(|pair| pair[1])).collect();
            found.push(UsedPath { names, exported: None });
        }
        before = first;
    }
    found
}

/// Returns the absolute path. A path into a crate outside the workspace, such as `std`, is treated as if it
/// were below `module`.
fn absolute(names: &[&str], module: &[String]) -> ItemPath {
    let mut absolute = module.to_vec();
    for name in names {
        match *name {
            "crate" => absolute.truncate(1),
            "self" => {}
            "super" => drop(absolute.pop()),
            package if package.starts_with("sterna_") => absolute = vec![package.to_owned()],
            name => absolute.push(name.to_owned()),
        }
    }
    absolute
}

fn longest_known<'a, T>(known: &'a BTreeMap<ItemPath, T>, path: &[String]) -> Option<(usize, &'a T)> {
    (1..=path.len()).rev().find_map(|length| Some((length, known.get(&path[..length])?)))
}

/// Follows re-exports to the path at which the item is defined.
fn definition(mut item: ItemPath, exports: &BTreeMap<ItemPath, ItemPath>) -> ItemPath {
    // No real chain of re-exports has ten steps. The limit ends the loop if a module re-exports itself.
    for _ in 0..10 {
        let Some((length, origin)) = longest_known(exports, &item) else { break };
        item = [&origin[..], &item[length..]].concat();
    }
    item
}

/// Returns the two modules of one folder in which the files lie, at any depth. `a/b/c.rs` and `a/d.rs` give
/// `a::b` and `a::d`. Returns `None` for files of different crates, and for a file and its own child.
fn siblings(first: &str, second: &str) -> Option<[String; 2]> {
    let [first, second] = [first, second].map(module_of);
    let common =
        first.iter().zip(&second).position(|(one, other)| one != other).filter(|common| *common > 0)?;
    Some([first, second].map(|module| module[..=common].join("::")))
}

fn imports(sources: &[(String, String)]) -> Imports {
    let mut files = BTreeMap::new();
    let mut exports = BTreeMap::new();
    let mut used = Vec::new();
    for (file, text) in sources.iter().filter(|(file, _)| !is_for_tests(file)) {
        let module = module_of(file);
        for path in used_paths(&code(text)) {
            let item = absolute(&path.names, &module);
            if let Some(name) = path.exported {
                exports.insert([&module[..], &[name.to_owned()]].concat(), item.clone());
            }
            used.push((file, item));
        }
        files.insert(module, file);
    }
    let mut imports = Imports::new();
    for (file, item) in used {
        let name = item.last().cloned().unwrap_or_default();
        let Some((_, origin)) = longest_known(&files, &definition(item, &exports)) else { continue };
        if file != *origin && !only_lists_modules(file) && !only_lists_modules(origin) {
            let mut add = |importer: String, imported: String| {
                imports.entry(importer).or_default().entry(imported).or_default().insert(name.clone());
            };
            add(file.clone(), origin.to_string());
            if let Some([importer, imported]) = siblings(file, origin) {
                add(importer, imported);
            }
        }
    }
    imports
}

/// Returns the files that a file imports, directly or through others.
fn reachable<'a>(imports: &'a Imports, file: &'a String) -> BTreeSet<&'a String> {
    let mut found = BTreeSet::new();
    let mut open = vec![file];
    while let Some(file) = open.pop() {
        let next = imports.get(file).into_iter().flat_map(BTreeMap::keys);
        open.extend(next.filter(|next| found.insert(*next)));
    }
    found
}

/// Returns a description of each group of files that import each other.
fn cycles(sources: &[(String, String)]) -> Vec<String> {
    let imports = imports(sources);
    let reachable: BTreeMap<_, _> = imports.keys().map(|file| (file, reachable(&imports, file))).collect();
    let leads_back = |from: &String, to: &String| reachable.get(from).is_some_and(|found| found.contains(to));
    let group = |file| reachable[file].iter().copied().filter(|other| leads_back(other, file)).collect();
    let groups: BTreeSet<BTreeSet<&String>> = reachable.keys().map(|file| group(*file)).collect();
    let describe = |group: &BTreeSet<&String>| {
        let mut text = format!("{} modules import each other:\n", group.len());
        for file in group {
            for (other, names) in imports[*file].iter().filter(|(other, _)| group.contains(other)) {
                let names: Vec<&str> = names.iter().map(String::as_str).collect();
                text.push_str(&format!("  {file} -> {other}: {}\n", names.join(", ")));
            }
        }
        text
    };
    groups.iter().filter(|group| !group.is_empty()).map(describe).collect()
}

#[test]
fn source_files_do_not_import_each_other() {
    offenders(cycles(&sources(&["storage", "gateway", "node"])).into_iter());
}

#[test]
fn import_cycle_through_reexport_is_found() {
    let source = |path: &str, text: &str| (format!("storage/src/{path}"), text.to_owned());
    let mut sources = vec![
        source("lib.rs", "pub mod queue;\nmod entry;\npub use entry::Entry;"),
        source("entry.rs", "use std::fmt;\nuse crate::queue::{self, Queue as Store};"),
        source("queue/mod.rs", "mod store;\npub use self::store::{Lease, Queue};"),
        source("queue/store.rs", "use super::lease;\nfn next() -> crate::Entry {}"),
        source("queue/lease.rs", "// use super::store::Queue;\n#[cfg(test)]\nuse super::store::Queue;"),
    ];
    let expected = "2 modules import each other:\n  storage/src/entry.rs -> storage/src/queue/store.rs: Queue\n  \
                    storage/src/queue/store.rs -> storage/src/entry.rs: Entry\n";
    assert!(cycles(&sources).contains(&expected.to_owned()), "{:?}", cycles(&sources));
    sources[1].1.clear();
    assert_eq!(cycles(&sources), [""; 0]);
}

#[test]
fn import_cycle_between_folders_is_found() {
    let source = |path: &str, text: &str| (format!("node/imap/src/{path}"), text.to_owned());
    let sources = [
        source("cmd/fetch.rs", "use crate::driver::output::Output;"),
        source("driver/output.rs", ""),
        source("driver/connection.rs", "use crate::cmd::fetch::Fetch;"),
    ];
    let expected = "2 modules import each other:\n  sterna_node_imap::cmd -> sterna_node_imap::driver: Output\n  \
                    sterna_node_imap::driver -> sterna_node_imap::cmd: Fetch\n";
    assert_eq!(cycles(&sources), [expected]);
    assert_eq!(cycles(&sources[..2]), [""; 0]);
}
