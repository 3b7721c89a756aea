//! Finds the links in a folded text, which may have the tags of HTML. The search index notes their hosts.

use super::folding::folded;

/// Length at which a run of text without spaces, quotes and angle brackets is cut, in octets.
const LINK_OCTETS: usize = 8 * 1024;
/// Length at which the user, host and port of a link are cut, in octets.
const AUTHORITY_OCTETS: usize = 300;

/// What a search asks of a link.
#[derive(Debug, Clone)]
pub struct LinkNeedle {
    host: String,
    path: String,
}

impl LinkNeedle {
    /// Reads a link, with or without its scheme and its path. Returns `None` unless it has a host with a dot.
    pub fn new(text: &str) -> Option<Self> {
        let text = unescaped(&folded(text.trim()));
        let has_scheme = |(scheme, _): &(&str, &str)| scheme.bytes().all(|octet| octet.is_ascii_alphabetic());
        let link = text.split_once("://").filter(has_scheme).map_or(text.as_str(), |(_, rest)| rest);
        let (authority, path) = split_authority(link);
        let host = host_of(authority.rsplit('@').next()?, char::is_alphanumeric)?;
        (!text.contains(is_delimiter))
            .then(|| Self { host: host.to_owned(), path: path.trim_end_matches('/').to_owned() })
    }

    /// Returns the host.
    pub fn host(&self) -> &str {
        &self.host
    }

    /// Returns whether a link leads to the host or below it, and begins with the path. The path must end with a whole
    /// word, so that searches cannot spell out a secret in a link.
    pub fn matches(&self, host: &str, path: &str) -> bool {
        host.strip_suffix(&self.host).is_some_and(|above| above.is_empty() || above.ends_with('.'))
            && path
                .strip_prefix(&self.path)
                .is_some_and(|rest| !rest.starts_with(|next: char| next.is_ascii_alphanumeric()))
    }
}

/// Finds links piece by piece: what follows `//`, what begins with `www.`, and a host with a slash behind it.
#[derive(Debug, Default)]
pub struct LinkFinder {
    run: String,
}

impl LinkFinder {
    /// Reads a piece, and passes host and path of each link that has ended to `each`. A line break ends all.
    pub fn push(&mut self, mut text: &str, each: &mut dyn FnMut(&str, &str)) {
        while !text.is_empty() {
            let room = &text[..text.ceil_char_boundary(LINK_OCTETS - self.run.len())];
            // Every link has a dot, so the runs before the next one are skipped.
            if self.run.is_empty()
                && let Some(at) = room[..room.find('.').unwrap_or(room.len())].rfind(is_delimiter)
            {
                text = &text[at + 1..];
                continue;
            }
            let end = room.find(is_delimiter);
            self.run.push_str(&room[..end.unwrap_or(room.len())]);
            text = &text[end.map_or(room.len(), |at| at + 1)..];
            if end.is_some() || self.run.len() >= LINK_OCTETS {
                if may_have_link(&self.run) {
                    find_links(&unescaped(&self.run), each);
                }
                self.run.clear();
            }
        }
    }
}

fn may_have_link(run: &str) -> bool {
    run.contains('.') && (run.contains(['/', '\\', '%']) || run.contains("www."))
}

fn is_delimiter(character: char) -> bool {
    matches!(character, ' ' | '\n' | '"' | '<' | '>')
}

/// Undoes what a service does that passes a link as a parameter of its own. Browsers read `\` as `/`.
fn unescaped(text: &str) -> String {
    let escapes = [("\\", "/"), ("%2f", "/"), ("%2e", "."), ("%3a", ":"), ("%3f", "?"), ("%3d", "=")];
    let replace = |text: String, (from, to): (&str, &str)| {
        if text.contains(from) { text.replace(from, to) } else { text }
    };
    escapes.into_iter().fold(text.to_owned(), replace)
}

fn find_links(run: &str, each: &mut dyn FnMut(&str, &str)) {
    let bare = run.trim_start_matches(|character: char| !character.is_alphanumeric());
    let (authority, path) = split_authority(bare);
    let bare = (path.starts_with('/') && !authority.contains(':')).then_some(bare);
    let after_slashes = run.match_indices("//").map(|(at, _)| &run[at + 2..]);
    let after_slashes = after_slashes.map(|link| link.strip_prefix('/').unwrap_or(link));
    // No octet is read as part of many authorities, so the time is linear.
    let mut end = 0;
    let with_www = run.match_indices("www.").filter_map(|(at, _)| {
        let link = (at >= end).then(|| &run[at..])?;
        end = at + split_authority(link).0.len();
        Some(link)
    });
    for link in after_slashes.chain(with_www).chain(bare) {
        let (authority, path) = split_authority(link);
        for name in authority.split('@') {
            let whole = host_of(name, char::is_alphanumeric);
            // In Chinese and Japanese, the next word follows a link without a space.
            let ascii = host_of(name, |one| one.is_ascii_alphanumeric()).filter(|host| Some(*host) != whole);
            whole.into_iter().chain(ascii).for_each(|host| each(host, path));
        }
    }
}

fn split_authority(link: &str) -> (&str, &str) {
    let longest = link.floor_char_boundary(AUTHORITY_OCTETS);
    link.split_at(link[..longest].find(['/', '?', '#']).unwrap_or(longest))
}

fn host_of(name: &str, is_letter: fn(char) -> bool) -> Option<&str> {
    let host = name.split(|one: char| !is_letter(one) && !matches!(one, '.' | '-' | '_')).next()?;
    Some(host.trim_matches('.')).filter(|host| host.contains('.'))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn finder_reads_each_run_whatever_the_pieces(
            parts in proptest::collection::vec(
                prop::sample::select(vec![
                    " ", "\n", "<", ".", "/", "//", "\\", "%2f", "%2e", "www", "www.", "a.b", "ä", "中", "@", "word",
                ]),
                0..24,
            ),
            cut in 0..60usize,
        ) {
            let text = parts.concat();
            let mut expected = Vec::new();
            for run in text.split(is_delimiter).filter(|run| run.contains('.')) {
                find_links(&unescaped(run), &mut |host, path| expected.push(format!("{host} {path}")));
            }
            let mut found = Vec::new();
            let mut finder = LinkFinder::default();
            let (first, rest) = text.split_at(text.floor_char_boundary(cut));
            for piece in [first, rest, "\n"] {
                finder.push(piece, &mut |host, path| found.push(format!("{host} {path}")));
            }
            prop_assert_eq!(found, expected);
        }
    }

    #[test]
    fn link_behind_long_run_is_found() {
        let mut hosts = Vec::new();
        let text = "中".repeat(LINK_OCTETS) + "https://a.test/x\n";
        LinkFinder::default().push(&text, &mut |host, _| hosts.push(host.to_owned()));
        assert_eq!(hosts, ["a.test"]);
    }
}
