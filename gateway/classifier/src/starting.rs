//! The model that judges a recipient's mail until there is one from its own examples. It has learned from the
//! model-written mail in `data`, which has no real headers or markup, so it reads only the subject and the text.
//! Its weights are those of words and pairs of words, which say more than sequences of characters about so few examples.

use std::collections::HashSet;
use std::iter;
use std::sync::LazyLock;

use sterna_gateway_message::{encoded_word, header};

use super::content::CLASSIFIED_OCTETS;
use super::features::Features;
use super::model::Model;
use super::reading::{Body, FIELD_OCTETS, Purpose};
use super::scripts::{Script, by_script};
use super::sequences::{FEATURES, is_wide};
use super::wording::Wording;

/// How far below the starting model's threshold a message is still suspect.
pub const STARTING_DOUBT: f32 = 0.2;
/// The threshold. In cross-validation, 1 of 1,000 good examples exceeds it.
const THRESHOLD: f32 = 0.7;
/// Brings a mean weight to the scale of a trained model's score.
const SCALE: f32 = 10.0;
/// Terms without weight that count for each mean. They keep a few words from deciding alone.
const NEUTRAL_TERMS: f32 = 50.0;
/// Distinct terms in the opening of a text, which has about 35 words.
const OPENING_TERMS: usize = 60;
/// How much higher the threshold is for the opening alone.
const OPENING_EXCESS: f32 = 0.5;
/// Letters that are read of a word, so that its ending does not count.
const STEM_LETTERS: usize = 6;
/// Octets that are read of the text in each script.
const TEXT_OCTETS: usize = 1000;
/// A longer word in ASCII is a code.
const WORD_OCTETS: usize = 29;
/// Distinct words that a text needs to be judged. Two Chinese characters count as one.
const DISTINCT_WORDS: usize = 15;

static MODEL: LazyLock<Option<Model>> =
    LazyLock::new(|| Model::decode(include_bytes!("../data/starting-model.bin")));

/// Returns how far a message is above the starting model's threshold. Returns `None` if it is more than
/// [`STARTING_DOUBT`] below it, is short, or is in a language that the model does not know.
pub fn starting_margin(message: &[u8]) -> Option<f32> {
    let model = MODEL.as_ref()?;
    let judge = |text: &String| {
        let margin = margin(model, &terms(text));
        (margin > -STARTING_DOUBT && is_readable(model, text)).then_some(margin)
    };
    texts(message).iter().filter(|text| !text.is_empty()).filter_map(judge).max_by(f32::total_cmp)
}

/// Returns the start of the text in Latin letters, and of that in Chinese. Each is judged by itself, so that text
/// in another script hides nothing.
fn texts(message: &[u8]) -> [String; 2] {
    let message = &message[..message.len().min(CLASSIFIED_OCTETS)];
    let subject = header::fields(&message[..header::length(message)]).find(|field| field.is("Subject"));
    let subject = subject.map(|field| &field.value[..field.value.len().min(4 * FIELD_OCTETS)]);
    let subject = header::unfold(subject.unwrap_or_default());
    let body = Body::of(message, Purpose::Whole);
    let text = format!("{} {}", encoded_word::decode(&subject), body.text);
    if text.is_ascii() {
        return [start(text.split_whitespace()), String::new()];
    }
    let scripts = by_script(&text);
    [Script::Latin, Script::Wide].map(|script| start(scripts[script as usize].split_terminator(' ')))
}

/// Returns the first words in lower case, without codes, and with 0 for each digit.
fn start<'t>(words: impl Iterator<Item = &'t str>) -> String {
    let is_code = |word: &str| word.is_ascii() && (word.len() > WORD_OCTETS || word.contains(['/', '@']));
    let mut kept = String::with_capacity(TEXT_OCTETS + WORD_OCTETS);
    for word in words.filter(|word| !is_code(word)) {
        kept.extend([word, " "]);
        if kept.len() >= TEXT_OCTETS {
            break;
        }
    }
    kept.truncate(kept.ceil_char_boundary(TEXT_OCTETS));
    kept.make_ascii_lowercase();
    kept.replace(|character: char| character.is_ascii_digit(), "0")
}

/// Returns the distinct hashes of the words and pairs of words in a text, in its order. A Chinese character is a word.
fn terms(text: &str) -> Vec<u16> {
    let mix = |hash: u64, more: u64| (hash.rotate_left(23) ^ more).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let is_letter = |character: &char| character.is_alphanumeric() && !is_wide(*character);
    let mut terms = Vec::with_capacity(text.len() / 2);
    let mut seen = [0_u64; FEATURES / 64];
    let mut characters = text.chars().peekable();
    let mut previous = 0;
    while let Some(first) = characters.next() {
        let mut word = mix(1, first.into());
        if is_letter(&first) {
            let rest = iter::from_fn(|| characters.next_if(is_letter)).enumerate();
            word = rest
                .filter(|(at, _)| at + 1 < STEM_LETTERS)
                .fold(word, |hash, (_, one)| mix(hash, one.into()));
        } else if !is_wide(first) && !"!?$%".contains(first) {
            continue;
        }
        for term in [word, mix(previous, word)].map(|hash| (hash >> 48) as u16) {
            let (bits, bit) = (&mut seen[usize::from(term / 64)], 1 << (term % 64));
            if *bits & bit == 0 {
                *bits |= bit;
                terms.push(term);
            }
        }
        previous = word;
    }
    terms
}

/// Uses the mean weight of the terms, since the examples are short and a sum would grow with the length of a text.
/// The opening is also judged alone, so that harmless text after it hides less.
fn margin(model: &Model, terms: &[u16]) -> f32 {
    let score = |terms: &[u16]| {
        SCALE * terms.iter().map(|term| model.weight(*term)).sum::<f32>()
            / (terms.len() as f32 + NEUTRAL_TERMS)
    };
    let opening = &terms[..terms.len().min(OPENING_TERMS)];
    score(terms).max(score(opening) - OPENING_EXCESS) - THRESHOLD
}

/// Returns the sequences of characters, by which a model knows its languages.
fn sequences(text: &str) -> Features {
    Features::without_wording(&[String::new(), text.to_owned(), String::new()])
}

fn is_readable(model: &Model, text: &str) -> bool {
    let words: HashSet<&str> = text.split(' ').collect();
    let characters: HashSet<char> = text.chars().filter(|one| is_wide(*one)).collect();
    words.len().max(characters.len() / 2) >= DISTINCT_WORDS
        && model.doubt(&Wording::of("", text), &sequences(text)) <= 0.0
}

#[cfg(test)]
mod tests {
    use std::{env, fs};

    use super::*;
    use crate::sequences::BODY;
    use crate::training::{Class, Example, fit, languages};
    use crate::vocabulary::occurrences;

    /// Share with which the logarithm of a term's odds adds to its weight from training. Training alone gives little
    /// weight to a term whose examples are told apart by others.
    const ODDS_SHARE: f32 = 0.4;

    /// Reads the lines with label, subject and text, divided by tabs.
    fn mail() -> Vec<(Class, String)> {
        let read = |language| fs::read_to_string(format!("data/{language}.tsv")).expect("readable");
        let message = |line: &str| {
            let (label, rest) = line.split_once('\t').expect("a label");
            let texts = texts(format!("Subject: {}", rest.replacen('\t', "\r\n\r\n", 1)).as_bytes());
            let text = texts.into_iter().max_by_key(String::len).expect("two texts");
            (if label == "junk" { Class::Junk } else { Class::Good }, text)
        };
        ["de", "en", "zh"].map(read).concat().lines().map(message).collect()
    }

    fn learn(mail: &[(Class, String)]) -> Model {
        let example = |(class, text): &(Class, String)| Example {
            features: sequences(text),
            class: *class,
            sender: 0,
            day: 0,
        };
        let mut examples: Vec<Example> = mail.iter().map(example).collect();
        let languages = languages(&examples);
        for (example, (_, text)) in examples.iter_mut().zip(mail) {
            example.features.sections[BODY] = terms(text);
        }
        let [good, junk] = [Class::Good, Class::Junk].map(|class| {
            let of_class = examples.iter().filter(|example| example.class == class);
            occurrences(&of_class.map(|example| &example.features.sections[BODY][..]).collect::<Vec<_>>())
        });
        let balance = good.iter().sum::<u32>() as f32 / junk.iter().sum::<u32>() as f32;
        let mut weights = fit(&examples.iter().collect::<Vec<_>>());
        for (weight, (good, junk)) in weights.iter_mut().zip(good.into_iter().zip(junk)) {
            *weight += ODDS_SHARE * ((balance * junk as f32 + 1.0) / (good as f32 + 1.0)).ln();
        }
        Model::new(&weights, THRESHOLD, languages)
    }

    #[test]
    fn starting_model_is_made_from_its_mail() {
        let mail = mail();
        let made = learn(&mail);
        if env::var_os("STERNA_WRITE_REFERENCE").is_some() {
            return fs::write("data/starting-model.bin", made.encode()).expect("written");
        }
        // The last digits of logarithms differ between systems.
        let shipped = MODEL.as_ref().expect("a model");
        for terms in mail.iter().map(|(_, text)| terms(text)) {
            let difference = margin(&made, &terms) - margin(shipped, &terms);
            assert!(difference.abs() < 0.02, "make the model again, as data/README.md says");
        }
    }

    #[test]
    fn harmless_text_after_junk_hides_less() {
        let harmless = mail().into_iter().filter(|(class, text)| *class == Class::Good && text.is_ascii());
        let padding: String = harmless.map(|(_, text)| text).collect();
        let junk = "Dear friend, I am a barrister and my late client has left 8 million dollars. Kindly send your full \
                    name and bank details to claim the funds, and keep this strictly confidential.";
        let is_junk =
            |text: &str| starting_margin(format!("\r\n{text}").as_bytes()).is_some_and(|one| one > 0.0);
        assert!(is_junk(&format!("{junk} {padding}")) && !is_junk(&padding));
    }

    #[test]
    fn short_and_foreign_mail_is_not_judged() {
        for text in [
            "Hello.",
            "You have won! Claim your prize now.",
            &"winner casino bonus cheap pills lottery prize claim jackpot ".repeat(20),
            "Votre compte sera suspendu dans les prochaines heures. Veuillez confirmer votre mot de passe et vos \
             informations de paiement sur notre site, sinon vous ne pourrez plus recevoir de messages.",
            "Su cuenta será suspendida en las próximas horas. Por favor confirme su contraseña y los datos de su \
             tarjeta en el enlace, o ya no podrá recibir mensajes de sus clientes.",
            "お客様のアカウントは本日停止されます。下記のリンクから暗証番号と銀行口座を確認してください。手数料は無料です。",
        ] {
            assert_eq!(starting_margin(format!("Subject: a\r\n\r\n{text}").as_bytes()), None, "{text}");
        }
    }
}
