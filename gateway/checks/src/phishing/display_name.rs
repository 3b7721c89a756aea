//! Finds the name or the address of a colleague in a display name, beside titles and labels.

use std::collections::HashSet;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::ops::Range;

use sterna_gateway_message::search::comparable;

use super::lookalike::{ComparedName, skeleton};
use crate::domain_names::is_same_or_below;

/// Maximum words of a person's name.
const NAME_WORDS: usize = 8;
/// Characters that set a name apart from other text.
const SEPARATORS: &str = "()[]{}<>,;:|/\\@\"*_~•·【】「」『』、";
/// Words that describe a person, in the form of [`comparable`]. They need no separator, and name no service.
pub(super) const TITLES: &str = "admin administrator assistant boss ceo cfo chair chairman chairwoman chef chefin chief cio \
    ciso cofounder controller coo cto deputy dipl directeur director directora directrice direktor direktorin \
    direttore doctor dott dr dra esq evp executive founder frau general gerente geschaftsfuhrer \
    geschaftsfuhrerin geschaftsfuhrung head herr home hr ing inhaber inhaberin ipad iphone jr leiter leiterin \
    madame manager managing mba md miss mme mobile monsieur mr mrs ms officer owner pdg personal phd president \
    presidente principal privat private prof professor secretary senior sir sr sra svp treasurer vice vorstand \
    vp директор генеральный";
/// Words that name no service by themselves, but may be part of the name of an account or a list.
pub(super) const DEPARTMENTS: &str = "accounting accounts billing buchhaltung department dept finance finanzen important it \
    legal management marketing office operations payroll purchasing sales urgent vertrieb work";
/// Words in the local parts and the labels of services.
pub(super) const SERVICE_WORDS: &str = "alert alerts automation bot bugs bugzilla calendar comment comments \
    confluence desk docs drive git github gitlab helpdesk invitation invitations invite invites issue issues jira \
    mailer messenger notification notifications notifier notify redmine reply robot scheduling servicedesk share \
    shares sharing support ticket tickets tracker updates wiki";
/// Titles in scripts without spaces. Each comes before those that it contains.
const UNSPACED_TITLES: &str = "首席执行官 首席财务官 代表取締役 副总经理 财务总监 董事长 董事長 总经理 總經理 取締役 副总裁 总裁 總裁 总监 總監 \
    经理 經理 主任 老板 教授 博士 先生 女士 社長 会長 部長 課長 대표이사 대표 사장 부장";

/// A word of a display name.
#[derive(Debug)]
struct Word {
    /// In the form of [`comparable`].
    text: String,
    /// The form that is the same for spellings that look alike.
    skeleton: String,
    /// Number of the separators before it.
    segment: usize,
    is_title: bool,
}

/// Returns whether a word is in a list of words with spaces between them.
pub(super) fn has_word(list: &str, word: &str) -> bool {
    // The search is much faster than dividing the list, and rules out most words.
    list.contains(word) && list.split_whitespace().any(|listed| listed == word)
}

fn is_unspaced(character: char) -> bool {
    character >= '\u{2e80}'
}

/// Divides a text that has the form of [`comparable`].
fn words(text: &str) -> Vec<Word> {
    let mut text = text.replace(" -", ",").replace("- ", ",");
    if !text.is_ascii() {
        for title in UNSPACED_TITLES.split_whitespace() {
            // It makes no difference which title a name has.
            text = text.replace(title, " dr ");
        }
    }
    let mut words = Vec::new();
    for (segment, part) in text.split(|one: char| SEPARATORS.contains(one)).enumerate() {
        for word in part.split(|one: char| !one.is_alphanumeric()).filter(|word| !word.is_empty()) {
            let mut letters: Vec<char> = skeleton(word).chars().collect();
            // Without a space, family name and given name cannot be separated, in either order.
            if letters.iter().all(|one| is_unspaced(*one)) {
                letters.sort_unstable();
            }
            let is_title = has_word(TITLES, word);
            words.push(Word {
                text: word.to_owned(),
                skeleton: letters.into_iter().collect(),
                segment,
                is_title,
            });
        }
    }
    words
}

/// Returns a hash of a name that ignores initials and the order of words. A single word in Latin letters, such as
/// `Support` or `Ann`, has none, because many honest senders share it.
fn key(words: &[Word], with_titles: bool) -> Option<u64> {
    let mut counted: Vec<&Word> = words.iter().filter(|word| with_titles || !word.is_title).collect();
    if counted.iter().filter(|word| word.text.len() > 1).count() >= 2 {
        counted.retain(|word| word.text.len() > 1);
    }
    let mut parts: Vec<&str> = counted.iter().map(|word| word.skeleton.as_str()).collect();
    if parts.len() < 2 && parts.concat().chars().filter(|one| is_unspaced(*one)).count() < 2 {
        return None;
    }
    parts.sort_unstable();
    let mut hasher = DefaultHasher::new();
    parts.hash(&mut hasher);
    Some(hasher.finish())
}

/// Returns a name in lower case, as it is written on a keyboard without German and Nordic letters.
pub(super) fn spelled_out(name: &str) -> String {
    let spellings = [('ä', "ae"), ('ö', "oe"), ('ü', "ue"), ('ø', "oe"), ('å', "aa")];
    spellings.into_iter().fold(name.to_lowercase(), |name, (letter, spelling)| name.replace(letter, spelling))
}

/// Returns the keys of an account's name, with and without its titles, in both spellings.
pub(super) fn person_keys(name: &str) -> [Option<u64>; 4] {
    let divide = |name: &str| words(comparable(name).split('(').next().unwrap_or_default());
    let written = divide(name);
    // A name in ASCII has only one spelling.
    let spelled = if name.is_ascii() { Vec::new() } else { divide(&spelled_out(name)) };
    [key(&written, true), key(&written, false), key(&spelled, true), key(&spelled, false)]
}

/// How a display name names a colleague.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Mention {
    /// The words of the colleague's name. An address has none.
    pub(super) person: Vec<String>,
    /// The words that are set apart from the name and from titles, as `tracker` in `Ann Miller (Tracker)`.
    pub(super) label: Vec<String>,
    /// Whether the display name has no other words.
    pub(super) is_bare: bool,
    /// Whether it has brackets, in which services put their labels. A comma or a dash rather introduces a position.
    pub(super) has_brackets: bool,
    /// Whether it has the form `Ann Miller via Docs`.
    pub(super) is_via: bool,
}

impl Mention {
    /// Looks for an address in one of `domains`, and for a name that has one of the keys in `people`.
    pub(super) fn find(name: &str, people: &HashSet<u64>, domains: &[ComparedName]) -> Option<Self> {
        let text = comparable(name);
        let has_brackets = text.contains(['(', '[', '【']);
        if let Some(address) = own_address(&text, domains) {
            let after = &text[address.end..];
            let words = words(&format!("{},{after}", &text[..address.start]));
            let is_via = after.trim_start_matches(['\'', ' ']).starts_with("via ");
            return Some(Self {
                person: Vec::new(),
                label: label(&words, &(0..0)),
                is_bare: words.is_empty(),
                has_brackets,
                is_via,
            });
        }
        let words = words(&text);
        let name = person(&words, people, domains)?;
        let segment = words[name.end - 1].segment;
        Some(Self {
            person: words[name.clone()].iter().map(|word| word.text.clone()).collect(),
            label: label(&words, &name),
            is_bare: name.len() == words.len(),
            has_brackets,
            is_via: words.get(name.end).is_some_and(|next| next.text == "via" && next.segment == segment)
                && words.get(name.end + 1).is_some_and(|service| !service.is_title),
        })
    }
}

/// Returns the place of the first address that is in one of the domains.
fn own_address(text: &str, domains: &[ComparedName]) -> Option<Range<usize>> {
    let is_in_host = |octet: &u8| octet.is_ascii_alphanumeric() || b".-".contains(octet);
    text.match_indices('@').find_map(|(at, _)| {
        let end = at + 1 + text.bytes().skip(at + 1).take_while(is_in_host).count();
        let host = text[at + 1..end].trim_end_matches('.');
        let start = text[..at].rfind([' ', '(', '<', '[']).map_or(0, |before| before + 1);
        domains.iter().any(|own| is_same_or_below(host, &own.name)).then_some(start..end)
    })
}

/// Returns the first run of words that is a colleague's name, and not a part of a longer name.
fn person(words: &[Word], people: &HashSet<u64>, domains: &[ComparedName]) -> Option<Range<usize>> {
    let is_aside = |word: &Word| {
        word.is_title || word.text == "via" || domains.iter().any(|own| own.is_called(&word.text))
    };
    let is_gap = |at: usize| {
        let Some((before, after)) = at.checked_sub(1).map(|before| &words[before]).zip(words.get(at)) else {
            return true;
        };
        before.segment != after.segment
            || [before, after].into_iter().any(|word| is_aside(word) || word.text.starts_with(is_unspaced))
    };
    let is_known = |run: &[Word]| {
        // Titles at the ends are no part of the name, unless the account's name has them too.
        let has_outer_title = run.first().into_iter().chain(run.last()).any(|word| word.is_title);
        let keys = [key(run, true), key(run, false).filter(|_| !has_outer_title)];
        keys.iter().flatten().any(|key| people.contains(key))
    };
    let gaps: Vec<bool> = (0..=words.len()).map(is_gap).collect();
    for start in (0..words.len()).filter(|start| gaps[*start]) {
        let mut ends = (start + 1..=words.len().min(start + NAME_WORDS)).rev().filter(|end| gaps[*end]);
        if let Some(end) = ends.find(|end| is_known(&words[start..*end])) {
            return Some(start..end);
        }
    }
    None
}

/// Returns the words of the segments that have no title and no word of the name. A department needs a word of a service
/// beside it, as in `IT Helpdesk`.
fn label(words: &[Word], name: &Range<usize>) -> Vec<String> {
    let is_in = |list: &str, word: &Word| has_word(list, &word.text);
    let services: HashSet<usize> =
        words.iter().filter(|word| is_in(SERVICE_WORDS, word)).map(|word| word.segment).collect();
    let is_personal =
        |word: &Word| word.is_title || (is_in(DEPARTMENTS, word) && !services.contains(&word.segment));
    let personal = words.iter().enumerate().filter(|(at, word)| is_personal(word) || name.contains(at));
    let personal: HashSet<usize> = personal.map(|(_, word)| word.segment).collect();
    words.iter().filter(|word| !personal.contains(&word.segment)).map(|word| word.text.clone()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn find(name: &str) -> Option<Mention> {
        let accounts = ["Ann Miller", "Dr. Jörg Beck (Sales)", "王小明", "Support"];
        let people: HashSet<u64> = accounts.into_iter().flat_map(person_keys).flatten().collect();
        Mention::find(name, &people, &[ComparedName::new("example.org")])
    }

    #[test]
    fn titles_and_order_hide_no_name() {
        for name in [
            "Ann Miller, CEO",
            "CEO Ann Miller",
            "Ann Miller – Managing Director",
            "Ann Miller Head of Finance",
            "Miller, Dr. Ann B.",
            "Ann Miller | Keeper of the Keys",
            "Ann Miller Example Ltd",
            "[Urgent] Ann Miller",
            "Jorg Beck",
            "Geschäftsführer Beck, Jörg",
            "王小明 总经理",
            "小明 王（销售部）",
            "ann@example.org, CEO",
        ] {
            assert!(find(name).is_some(), "{name}");
        }
    }

    #[test]
    fn only_other_spellings_add_keys() {
        let keys = |name: &str| person_keys(name).into_iter().flatten().count();
        assert_eq!([keys("Dr. Ann Miller"), keys("Dr. Jörg Beck")], [2, 4]);
    }

    #[test]
    fn other_people_are_no_colleagues() {
        for name in [
            "",
            "Ann Miller-Smith",
            "Mary Ann Miller",
            "Dr. Miller",
            "Support, Acme",
            "王小明天",
            "ann@example.org.uk",
        ] {
            assert_eq!(find(name), None, "{name}");
        }
    }

    #[test]
    fn title_is_no_label() {
        for (name, label) in [
            ("Ann Miller (Google Calendar)", "google calendar"),
            ("Dr. Ann Miller [Tracker]", "tracker"),
            ("ann@example.org (Docs)", "docs"),
            ("Ann Miller (Chief of Staff)", ""),
            ("Ann Miller (mobile)", ""),
        ] {
            assert_eq!(find(name).expect(name).label.join(" "), label, "{name}");
        }
    }
}
