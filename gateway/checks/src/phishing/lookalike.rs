//! Decides whether two names look alike to a reader.

use sterna_gateway_message::search::comparable;

use crate::domain_names::is_same_or_below;

/// Labels below which countries register domains, as in `co.uk`.
const REGISTRY_LABELS: [&str; 10] = ["ac", "co", "com", "edu", "go", "gov", "ne", "net", "or", "org"];
/// Shortest label for which a typing error, or another top-level domain, counts. Shorter labels have too many
/// honest neighbours.
const DISTINCT_LABEL_CHARACTERS: usize = 6;
/// Shortest label for which [`ADDED_WORDS`] count.
const NAMED_LABEL_CHARACTERS: usize = 3;
/// Letters that must be added to a label that is not distinct, unless the name has a hyphen: `audit` is not `aud-it`.
const ADDED_LETTERS: usize = 5;
/// Sites that name hosts after their customers' domains, and at which a customer cannot put up a page of its own.
const TENANT_SITES: &str = "atlassian.net cloudflare.net edgekey.net edgesuite.net freshdesk.com list-manage.com \
    mimecast.com okta.com outlook.com pphosted.com salesforce.com service-now.com sharepoint.com \
    slack.com webex.com zendesk.com zoom.us";
/// Words that phishers add to the name of a firm.
pub(super) const ADDED_WORDS: &str = "account accounts admin auth billing corp desk gmbh help helpdesk hr inc invoice it llc \
    login ltd password payroll portal secure security service signin sso support verify webmail";
/// Digits and Cyrillic and Greek letters, and the Latin letters that they resemble.
const CONFUSABLE: [(&str, char); 20] = [
    ("аα", 'a'),
    ("ь", 'b'),
    ("с", 'c'),
    ("ԁ", 'd'),
    ("еε", 'e'),
    ("ɡ", 'g'),
    ("һ", 'h'),
    ("јϳ", 'j'),
    ("кκ", 'k'),
    ("1iıіιӏ", 'l'),
    ("м", 'm'),
    ("0оο", 'o'),
    ("рρ", 'p'),
    ("ԛ", 'q'),
    ("5ѕ", 's'),
    ("тτ", 't'),
    ("νѵ", 'v'),
    ("ԝω", 'w'),
    ("хχ", 'x'),
    ("у", 'y'),
];

/// Returns the part of a host name that its owner has registered: the last two labels, or three below a
/// country's registry.
pub(super) fn site(host: &str) -> &str {
    let mut labels = host.rsplit('.');
    let is_country = labels.next().is_some_and(|top| top.len() == 2);
    let has_registry = is_country && labels.next().is_some_and(|label| REGISTRY_LABELS.contains(&label));
    let start = host.rmatch_indices('.').nth(1 + usize::from(has_registry));
    start.map_or(host, |(dot, _)| &host[dot + 1..])
}

/// Returns a text in a form that is the same for texts that look alike.
pub(super) fn skeleton(text: &str) -> String {
    let latin = |one: char| CONFUSABLE.iter().find(|(all, _)| all.contains(one)).map_or(one, |(_, to)| *to);
    let letters: String = comparable(text).chars().map(latin).collect();
    letters.replace("rn", "m").replace("vv", "w")
}

/// Returns whether a host has Greek or Cyrillic letters, and reads like a name in Latin ones.
pub(super) fn imitates_latin(host: &str) -> bool {
    host.contains("xn--") && {
        let (shown, _) = idna::domain_to_unicode(host);
        shown.contains(|one: char| ('\u{370}'..='\u{52f}').contains(&one)) && skeleton(&shown).is_ascii()
    }
}

/// A domain name, prepared for comparisons.
#[derive(Debug)]
pub(super) struct ComparedName {
    /// In ASCII.
    pub(super) name: String,
    /// The skeleton of the first label of its site, without hyphens.
    label: Vec<char>,
    /// The rest of its site.
    suffix: String,
}

impl ComparedName {
    pub(super) fn new(name: &str) -> Self {
        let (label, suffix) = site(name).split_once('.').unwrap_or((name, ""));
        let label = skeleton(&idna::domain_to_unicode(label).0).chars().filter(|one| *one != '-').collect();
        Self { name: name.to_owned(), label, suffix: suffix.to_owned() }
    }

    /// Returns whether a word is the first label of its site.
    pub(super) fn is_called(&self, word: &str) -> bool {
        site(&self.name).split('.').next() == Some(word)
    }

    /// Returns whether a skeleton without dots and hyphens is that of its site, or of the site's first label.
    pub(super) fn is_spelled(&self, letters: &str) -> bool {
        let suffix = self.label.iter().try_fold(letters, |rest, letter| rest.strip_prefix(*letter));
        suffix.is_some_and(|suffix| suffix.is_empty() || suffix == skeleton(&self.suffix.replace('.', "")))
    }

    /// Returns whether this name belongs to another owner than `own`, and a reader may take it for `own`.
    pub(super) fn resembles(&self, own: &Self) -> bool {
        if site(&self.name) == site(&own.name) || is_same_or_below(&self.name, &own.name) {
            return false;
        }
        let is_distinct = own.label.len() >= DISTINCT_LABEL_CHARACTERS;
        let has_same_suffix = self.suffix == own.suffix;
        let is_set_apart =
            site(&self.name).contains('-') || self.label.len() >= own.label.len() + ADDED_LETTERS;
        let is_named = is_distinct || is_set_apart && own.label.len() >= NAMED_LABEL_CHARACTERS;
        self.embeds(own)
            || self.label == own.label && (has_same_suffix || is_distinct)
            || has_same_suffix && is_distinct && differs_by_one(&self.label, &own.label)
            || is_named && self.adds_words_to(own)
    }

    /// Returns whether it has the whole of `own` before its suffix, as in `www.example.org.evil.test` and
    /// `example-org.test`.
    fn embeds(&self, own: &Self) -> bool {
        let front = self.name.strip_suffix(self.suffix.as_str()).unwrap_or_default();
        let delimited = |name: &str| format!(".{}.", name.replace('-', "."));
        front.len() > own.name.len()
            && delimited(front).contains(&delimited(&own.name))
            && !TENANT_SITES.split_whitespace().any(|known| known == site(&self.name))
    }

    /// Returns whether its label is that of `own` with one or two [`ADDED_WORDS`], as in `example-helpdesk.test`.
    fn adds_words_to(&self, own: &Self) -> bool {
        let length = own.label.len();
        let Some(at) = self.label.windows(length).position(|part| part == own.label.as_slice()) else {
            return false;
        };
        let added: String = self.label[..at].iter().chain(&self.label[at + length..]).collect();
        let words: Vec<String> = ADDED_WORDS.split_whitespace().map(skeleton).collect();
        let mut rests = words.iter().filter_map(|word| added.strip_prefix(word.as_str()));
        rests.any(|rest| rest.is_empty() || words.iter().any(|word| word == rest))
    }
}

/// Returns whether one character is added, left out or replaced, or two neighbours are swapped.
fn differs_by_one(one: &[char], other: &[char]) -> bool {
    let front = one.iter().zip(other).take_while(|(one, other)| one == other).count();
    let [one, other] = [&one[front..], &other[front..]];
    let back = one.iter().rev().zip(other.iter().rev()).take_while(|(one, other)| one == other).count();
    match (&one[..one.len() - back], &other[..other.len() - back]) {
        ([_], [] | [_]) | ([], [_]) => true,
        ([first, second], [third, fourth]) => first == fourth && second == third,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn own_name_counts_among_other_words() {
        for (name, expected) in [
            ("example.org.evil.test", true),
            ("example-org.test", true),
            ("mail.example.org.evil.test", true),
            ("login.example-org.evil.test", true),
            ("www-example-org.evil.test", true),
            ("example-helpdesk.com", true),
            ("exampleinc.org", true),
            ("secure-examp1e-login.net", true),
            ("counterexample.org.far.test", false),
            ("example.organic.test", false),
            ("example-gardens.org", false),
            ("example.desk.test", false),
            ("example-org.slack.com", false),
            ("example-org.mail.protection.outlook.com", false),
            ("example-org.slack.com.evil.test", true),
        ] {
            assert_eq!(
                ComparedName::new(name).resembles(&ComparedName::new("example.org")),
                expected,
                "{name}"
            );
        }
    }
}
