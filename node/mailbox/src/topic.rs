//! The topic of a subject, by which messages are put into Threads (RFC 8621 §3). Unlike the base subject of SORT and
//! THREAD, which RFC 5256 fixes, it lacks the marks of replies in all languages.

use sterna_gateway_message::base_subject::BaseSubject;

/// Maximum marks of replies that are removed from a subject, besides those of RFC 5256.
const REMOVED_MARKS: usize = 16;
/// Maximum characters of an unlisted mark in ASCII, and of any other.
const GUESSED_MARK_CHARACTERS: [usize; 2] = [3, 12];
/// The marks that were known before data format 13. Stored hashes depend on this list, so it must not change.
const FORMER_MARKS: &str = "re fw fwd aw wg sv vs vl vb antw doorst tr rv r i res enc odp pd ynt vá απ ответ отв \
                            回复 答复 转发 回覆 轉寄 返信 転送 답장";
/// What further mail programs write for `Re` and `Fwd`, in lower case.
const FURTHER_MARKS: &str = "ré rép rif fs bls trs atb ats ilt i\u{307}lt továbbítás válasz odg odpověď \
                             antwort antwoord svar balas teruskan σχετ πρθ пересл відп відповідь отг нап \
                             回信 回應 答覆 轉發 转寄 회신 전달 답변 ตอบกลับ ส่งต่อ उत्तर رد پاسخ השב תשובה הועבר";
/// Marks of several words.
const PHRASES: [&str; 6] = [
    "إعادة توجيه",
    "trả lời",
    "chuyển tiếp",
    "automatic reply",
    "automatische antwort",
    "réponse automatique",
];
/// What gateways write before the subject of outside mail, with a colon or between asterisks.
const GATEWAY_TAGS: &str = "ext extern external externe externo";
/// The colons of all scripts.
const COLONS: [char; 5] = [':', '：', '﹕', '︓', '៖'];

/// Which words in front of a colon are marks of replies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Marks {
    /// Those that earlier releases knew, in the spellings that they knew.
    Former,
    /// Those that are listed.
    Known,
    /// Also any very short word, and any word outside ASCII.
    Guessed,
}

impl Marks {
    /// Returns the text after the first mark.
    fn strip(self, text: &str) -> Option<&str> {
        let is_in = |list: &str, mark: &str| list.split(' ').any(|one| one == mark);
        if self == Self::Former {
            let (mark, rest) = text.split_once([':', '：'])?;
            return is_in(FORMER_MARKS, mark.trim()).then_some(rest);
        }
        let starred = text.strip_prefix('*').and_then(|rest| rest.trim_start_matches('*').split_once('*'));
        if let Some((_, rest)) = starred.filter(|(tag, _)| is_in(GATEWAY_TAGS, tag.trim())) {
            return Some(rest.trim_start_matches('*'));
        }
        let (mark, rest) = text.split_once(COLONS)?;
        let mark = plain(mark);
        let is_known = [FORMER_MARKS, FURTHER_MARKS, GATEWAY_TAGS].into_iter().any(|list| is_in(list, &mark))
            || PHRASES.contains(&mark.as_str());
        let length = GUESSED_MARK_CHARACTERS[usize::from(!mark.is_ascii())];
        let may_be = (1..=length).contains(&mark.chars().count()) && !mark.contains(char::is_whitespace);
        (is_known || (self == Self::Guessed && may_be)).then_some(rest)
    }
}

/// Returns a mark without marks of direction, letters of full width, and a counter as in `aw[2]` or `re^2`.
fn plain(mark: &str) -> String {
    let narrow = |character: char| match character {
        '\u{ff01}'..='\u{ff5e}' => char::from_u32(u32::from(character) - 0xfee0),
        '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{feff}' => None,
        _ => Some(character),
    };
    let mark: String = mark.chars().filter_map(narrow).collect();
    let is_counter = |character: char| character.is_ascii_digit() || "[]()^*. ".contains(character);
    mark.trim().trim_end_matches(is_counter).to_owned()
}

/// Returns a subject without marks of replies, tags of lists, white space and case, for each kind of marks.
pub(crate) fn topics<const N: usize>(subject: &[u8], kinds: [Marks; N]) -> [String; N] {
    let base = BaseSubject::new(subject).text.to_lowercase();
    kinds.map(|marks| without_marks(base.clone(), marks))
}

fn without_marks(mut text: String, marks: Marks) -> String {
    for _ in 0..REMOVED_MARKS {
        let Some(rest) = marks.strip(&text) else { break };
        let rest = if marks == Marks::Former { rest } else { rest.trim_start() };
        text = BaseSubject::new(rest.as_bytes()).text;
    }
    text.retain(|character| !character.is_whitespace());
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tags_of_gateways_are_no_part_of_the_topic() {
        for subject in [
            "EXTERNAL: Re: Plan",
            "*EXT* Re: Plan",
            "Re: **External** Plan",
            "Balas: Plan",
            "Automatic reply: Plan",
        ] {
            let [known, former] = topics(subject.as_bytes(), [Marks::Known, Marks::Former]);
            assert_eq!(known, "plan", "{subject}");
            assert_ne!(former, "plan", "{subject}");
        }
        assert_eq!(topics(b"*New* Plan", [Marks::Known]), ["*new*plan"]);
    }
}
