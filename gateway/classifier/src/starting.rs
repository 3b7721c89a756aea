//! The model that judges a recipient's mail until there is one from its own examples. It has learned from the
//! model-written mail in `data`, which has no real headers or markup, so it reads only the subject and the text.

use std::collections::HashSet;
use std::sync::LazyLock;

use sterna_gateway_message::{encoded_word, header};

use super::content::CLASSIFIED_OCTETS;
use super::features::{Features, feature_value};
use super::model::Model;
use super::reading::{Body, FIELD_OCTETS, Purpose};
use super::scripts::{Script, by_script};
use super::sequences::{BODY, is_wide};
use super::wording::Wording;

/// How far below the starting model's threshold a message is still suspect.
pub const STARTING_DOUBT: f32 = 0.2;
/// The threshold. Genuine invoices, reminders and password resets reach 0.6.
const THRESHOLD: f32 = 0.65;
/// The root of the usual number of features of an example. It brings a mean weight to the scale of a score.
const SCALE: f32 = 15.0;
/// Octets that are read of the text in each script.
const TEXT_OCTETS: usize = 1000;
/// A longer word in ASCII is a code.
const WORD_OCTETS: usize = 30;
/// Distinct words that a text needs to be judged. Two Chinese characters count as one.
const DISTINCT_WORDS: usize = 15;

static MODEL: LazyLock<Option<Model>> =
    LazyLock::new(|| Model::decode(include_bytes!("../data/starting-model.bin")));

/// Returns how far a message is above the starting model's threshold. Returns `None` if it is more than
/// [`STARTING_DOUBT`] below it, is short, or is in a language that the model does not know.
pub fn starting_margin(message: &[u8]) -> Option<f32> {
    let model = MODEL.as_ref()?;
    let judge = |text: &String| {
        let features = features(text);
        let margin = margin(model, &features);
        (margin > -STARTING_DOUBT && is_readable(model, text, &features)).then_some(margin)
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
    let scripts = by_script(&format!("{} {}", encoded_word::decode(&subject), body.text));
    [Script::Latin, Script::Wide].map(|script| {
        let is_code = |word: &str| word.is_ascii() && (word.len() > WORD_OCTETS || word.contains(['/', '@']));
        let words = scripts[script as usize].split_inclusive(' ').filter(|word| !is_code(word));
        let mut text = String::new();
        for character in words.flat_map(str::chars) {
            if text.len() >= TEXT_OCTETS {
                break;
            }
            text.push(if character.is_ascii_digit() { '0' } else { character.to_ascii_lowercase() });
        }
        text
    })
}

fn features(text: &str) -> Features {
    Features::without_wording(&[String::new(), text.to_owned(), String::new()])
}

/// Uses the mean weight of the features. The examples are short, and a score would grow with the length of a text.
fn margin(model: &Model, features: &Features) -> f32 {
    SCALE * model.scores(features)[BODY] * feature_value(BODY, features.sections[BODY].len()) - THRESHOLD
}

fn is_readable(model: &Model, text: &str, features: &Features) -> bool {
    let words: HashSet<&str> = text.split(' ').collect();
    let characters: HashSet<char> = text.chars().filter(|one| is_wide(*one)).collect();
    words.len().max(characters.len() / 2) >= DISTINCT_WORDS
        && model.doubt(&Wording::of("", text), features) <= 0.0
}

#[cfg(test)]
mod tests {
    use std::{env, fs};

    use super::*;
    use crate::training::{Class, Example, train};

    /// Reads a line with label, subject and text, divided by tabs.
    fn example((line, sender): (&str, u64)) -> Example {
        let (label, rest) = line.split_once('\t').expect("a label");
        let texts = texts(format!("Subject: {}", rest.replacen('\t', "\r\n\r\n", 1)).as_bytes());
        let text = texts.iter().max_by_key(|text| text.len()).expect("two texts");
        let class = if label == "junk" { Class::Junk } else { Class::Good };
        Example { features: features(text), class, sender, day: 0 }
    }

    #[test]
    fn starting_model_is_made_from_its_mail() {
        let read = |language| fs::read_to_string(format!("data/{language}.tsv")).expect("readable");
        let lines = ["de", "en", "zh"].map(read).concat();
        let examples: Vec<Example> = lines.lines().zip(0..).map(example).collect();
        let made = train(&examples).expect("enough examples");
        if env::var_os("STERNA_WRITE_REFERENCE").is_some() {
            return fs::write("data/starting-model.bin", made.encode()).expect("written");
        }
        // The last digits of logarithms differ between systems.
        let shipped = MODEL.as_ref().expect("a model");
        for Example { features, .. } in &examples {
            let difference = margin(&made, features) - margin(shipped, features);
            assert!(difference.abs() < 0.02, "make the model again, as data/README.md says");
        }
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
