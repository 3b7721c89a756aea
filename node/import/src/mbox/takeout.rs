//! Google Takeout puts all mail into one mbox file. The field `X-Gmail-Labels` has the folders and flags of each
//! message, in the language of the account.

use std::collections::BTreeSet;

use sterna_gateway_message::{encoded_word, header};

const LABELS: &str = "X-Gmail-Labels";
const THREAD: &str = "X-GM-THRID";

/// A label of Gmail itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum System {
    Folder(&'static str),
    Flag(&'static str),
    Unread,
    /// Says only that another label is absent.
    Implied,
}

/// The labels in the order of [`Language::names`].
const SYSTEM: [System; 9] = [
    System::Folder("INBOX"),
    System::Folder("Sent"),
    System::Folder("Drafts"),
    System::Folder("Spam"),
    System::Folder("Trash"),
    System::Flag("\\Flagged"),
    System::Flag("$Important"),
    System::Unread,
    System::Implied,
];

/// The names of Gmail's labels in one language, in lower case.
pub(super) struct Language {
    /// Commas separate the labels, and `|` the spellings of one label.
    names: &'static str,
    /// How the names of the inbox's tabs begin.
    categories: &'static str,
}

/// English is first. Gmail reserves its names in all languages.
static LANGUAGES: [Language; 7] = [
    Language {
        names: "inbox,sent,drafts|draft,spam,trash|bin,starred,important,unread,opened|archived",
        categories: "category_|category personal|category social|category promotions|category updates|\
            category forums|category purchases|category travel|category bills|category finance",
    },
    Language {
        names: "posteingang,gesendet,entwürfe|entwurf,spam,papierkorb,markiert,wichtig,ungelesen,geöffnet|archiviert",
        categories: "kategorie:|kategorie ",
    },
    Language {
        names: "boîte de réception,envoyé|envoyés|messages envoyés,brouillons|brouillon,spam,corbeille,\
            favoris|suivis|messages suivis,important,non lus|non lu,ouvert|ouverts|archivés|messages archivés",
        categories: "catégorie:|catégorie ",
    },
    Language {
        names: "recibidos,enviado|enviados,borradores|borrador,spam,papelera,destacado|destacados,\
            importante|importantes,no leído|no leídos,abierto|abiertos|archivado|archivados",
        categories: "categoría:|categoría ",
    },
    Language {
        names: "caixa de entrada,enviado|enviados,rascunhos|rascunho,spam,lixeira|lixo,com estrela,importante,\
            não lida|não lidas|não lido,aberto|aberta|abertos|arquivado|arquivada|arquivadas",
        categories: "categoria:|categoria ",
    },
    Language {
        names: "posta in arrivo,inviati|posta inviata,bozze,spam,cestino,speciali,importante|importanti,\
            da leggere|non letti,aperto|aperti|archiviato|archiviati",
        categories: "categoria:|categoria ",
    },
    Language {
        names: "postvak in,verzonden,concepten,spam,prullenbak,met ster,belangrijk,ongelezen,geopend|gearchiveerd",
        categories: "categorie:|categorie ",
    },
];

/// What the labels of a message mean.
#[derive(Debug, Default)]
pub(super) struct Filing {
    /// At least one name, with `/` between its levels.
    pub(super) folders: BTreeSet<String>,
    pub(super) flags: Vec<String>,
    /// The labels that are tabs of the inbox. They are not kept.
    pub(super) categories: Vec<String>,
    /// Whether a label says if the message was read or archived. Nearly all messages have such a label.
    pub(super) has_state: bool,
}

/// Returns whether an mbox file that begins like this is from Takeout. Labels further down in a header are
/// those of a sender, or of a message that was filed elsewhere since.
pub(super) fn is_takeout(start: &[u8]) -> bool {
    let (separator, text) = start.split_at(memchr::memchr(b'\n', start).map_or(0, |end| end + 1));
    let is_google = memchr::memmem::find(separator, b"@xxx ").is_some();
    let mut fields =
        header::fields(&text[..header::length(text)]).take(if is_google { usize::MAX } else { 1 });
    fields.any(|field| field.is(LABELS) || field.is(THREAD))
}

/// Removes the fields that Takeout has added, so that the text does not change with the labels. Returns the
/// labels.
pub(super) fn take(text: &mut Vec<u8>) -> String {
    let mut remove = |name: &str| {
        let field = header::fields(&text[..header::length(text)]).find(|field| field.is(name))?;
        let value = encoded_word::decode(&field.text()).into_owned();
        let range = field.offset..field.offset + field.raw.len();
        text.drain(range);
        Some(value)
    };
    remove(THREAD);
    remove(LABELS).unwrap_or_default()
}

/// Splits at commas. A label that contains a comma is in quotes.
fn split(labels: &str) -> Vec<String> {
    let mut is_quoted = false;
    let mut at_start = true;
    let mut began_quoted = false;
    let parts = labels.split(|character: char| {
        if at_start && character != ' ' {
            began_quoted = character == '"';
            at_start = false;
        }
        is_quoted ^= began_quoted && character == '"';
        let is_end = character == ',' && !is_quoted;
        at_start |= is_end;
        is_end
    });
    let unquote = |label: &str| match label.strip_prefix('"').and_then(|label| label.strip_suffix('"')) {
        Some(inner) => inner.replace("\"\"", "\"").replace("\\\"", "\""),
        None => label.to_owned(),
    };
    parts.map(str::trim).map(unquote).filter(|label| !label.is_empty()).collect()
}

impl Language {
    /// Returns the language that explains most labels of a file. A user's own label may be one of Gmail's in
    /// another language.
    pub(super) fn of<'a>(fields: impl Iterator<Item = &'a str>) -> &'static Self {
        let labels: Vec<String> = fields.flat_map(split).map(|label| label.to_lowercase()).collect();
        let known = |language: &&Self| labels.iter().filter(|label| language.system(label).is_some()).count();
        LANGUAGES.iter().rev().max_by_key(known).unwrap_or(&LANGUAGES[0])
    }

    fn system(&self, label: &str) -> Option<System> {
        let mut known = self.names.split(',').zip(SYSTEM);
        known.find(|(names, _)| names.split('|').any(|name| name == label)).map(|(_, system)| system)
    }

    pub(super) fn file(&self, labels: &str) -> Filing {
        let mut filing = Filing { flags: vec!["\\Seen".to_owned()], ..Filing::default() };
        let english = &LANGUAGES[0];
        for label in split(labels) {
            let lower = label.to_lowercase().replace('\u{a0}', " ");
            let system = self.system(&lower).or_else(|| english.system(&lower));
            let mut tabs = self.categories.split('|').chain(english.categories.split('|'));
            let is_category = tabs.any(|start| lower.starts_with(start));
            filing.has_state |=
                matches!(system, Some(System::Unread | System::Implied | System::Folder("INBOX")));
            match (system, label.strip_prefix("IMAP_")) {
                (Some(System::Folder(name)), _) => filing.folders.extend([name.to_owned()]),
                (Some(System::Flag(flag)), _) => filing.flags.push(flag.to_owned()),
                (Some(System::Unread), _) => filing.flags.retain(|flag| flag != "\\Seen"),
                (Some(System::Implied), _) => {}
                (None, Some(keyword)) => filing.flags.push(keyword.to_owned()),
                (None, None) if is_category => filing.categories.push(label),
                (None, None) => filing.folders.extend([label]),
            }
        }
        if filing.folders.contains("Drafts") {
            filing.flags.push("\\Draft".to_owned());
        }
        // Gmail hides deleted mail and spam under their other labels.
        let only = ["Trash", "Spam"].into_iter().find(|name| filing.folders.contains(*name));
        if let Some(only) = only.or(filing.folders.is_empty().then_some("Archive")) {
            filing.folders = BTreeSet::from([only.to_owned()]);
        }
        filing
    }
}

/// Returns the special use of a folder in [`Filing::folders`].
pub(super) fn special_use(folder: &str) -> Option<String> {
    match folder {
        "Spam" => Some("\\Junk".to_owned()),
        "Sent" | "Drafts" | "Trash" | "Archive" => Some(format!("\\{folder}")),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_give_folders_and_flags() {
        for (labels, folders, flags) in [
            ("", "Archive", "\\Seen"),
            ("Inbox,Unread,Wichtig,Category Theory,Category Social", "Category Theory|INBOX|Wichtig", ""),
            ("Sent,5\" disks, \"Stone, \"\"Bob\"\"\"", "5\" disks|Sent|Stone, \"Bob\"", "\\Seen"),
            ("Trash,Sent,Work,IMAP_$Forwarded", "Trash", "\\Seen $Forwarded"),
            ("Drafts", "Drafts", "\\Seen \\Draft"),
            ("Posteingang,Ungelesen,Markiert,Kategorie: \"Foren\"", "INBOX", "\\Flagged"),
            (
                "=?UTF-8?Q?Messages_archiv=C3=A9s,Non_?=\r\n =?UTF-8?Q?lus,Cat=C3=A9gorie=C2=A0:_Forums?=",
                "Archive",
                "",
            ),
        ] {
            let mut text = format!("{THREAD}: 1\r\n{LABELS}: {labels}\r\na: b\r\n\r\n").into_bytes();
            let labels = take(&mut text);
            assert_eq!(text, b"a: b\r\n\r\n");
            let filing = Language::of([labels.as_str()].into_iter()).file(&labels);
            assert_eq!([Vec::from_iter(filing.folders).join("|"), filing.flags.join(" ")], [folders, flags]);
        }
        assert!(LANGUAGES.iter().all(|language| language.names.split(',').count() == SYSTEM.len()));
    }

    #[test]
    fn labels_of_a_sender_are_no_takeout() {
        assert!(!is_takeout(b"From eve\nReceived: x\nX-Gmail-Labels: Trash\n\n"));
    }
}
