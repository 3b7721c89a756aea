//! SCRAM-SHA-256 and SCRAM-SHA-256-PLUS (RFC 5802, RFC 7677) without I/O. This module implements the server's
//! side of the exchange, and derives keys from passwords.

use std::num::NonZeroU32;
use std::sync::Arc;

use aws_lc_rs::constant_time::verify_slices_are_equal;
use aws_lc_rs::{digest, hmac, pbkdf2};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use icu_normalizer::ComposingNormalizerBorrowed;
use sterna_storage_directory::{Account, ScramKeys, ScramVerifier};
use sterna_storage_types::{Credential, Secret};

/// Iterations of PBKDF2, which the client must compute for each login. More iterations would not protect the
/// keys better, because the keys are stored encrypted.
pub(super) const ITERATIONS: NonZeroU32 = NonZeroU32::new(10_000).expect("positive");

/// A new password as the directory stores it.
#[derive(Debug, Clone)]
pub struct StoredPassword {
    /// Hash in PHC string format.
    pub hash: Secret<String>,
    /// The password's SCRAM keys, which must be added to the account's keys.
    pub scram: Option<ScramKeys>,
}

/// Whether the exchange is bound to the TLS connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChannelBinding {
    /// The connection offers no binding.
    NotOffered,
    /// The connection offers a binding, but the client has chosen the mechanism without channel binding.
    NotUsed,
    /// The value of `tls-exporter` (RFC 9266), which must be the same for client and server.
    TlsExporter([u8; 32]),
}

/// What a client sends in its part of the exchange.
#[derive(Debug, Clone)]
pub enum Request {
    /// The client's name and nonce. The server must answer with the salt.
    First(ClientFirst),
    /// The client's proof that it knows the password.
    Proof(ClientProof),
    /// The client has read the server's signature, so the account is logged in.
    Done((Arc<Account>, Credential)),
}

/// The client's first message.
#[derive(Debug, Clone)]
pub struct ClientFirst {
    pub(super) authorization_id: Option<String>,
    pub(super) login: String,
    nonce: String,
    /// The message without its GS2 header (`client-first-message-bare`).
    bare: String,
    /// The value that the client's second message must contain in `c=`: the GS2 header followed by the
    /// channel binding data.
    bound: Vec<u8>,
}

impl ClientFirst {
    /// Reads `n,[a=…],n=login,r=nonce`; with channel binding the message begins with `p=tls-exporter`.
    pub(super) fn parse(message: &str, binding: ChannelBinding) -> Option<Self> {
        let (flag, rest) = message.split_once(',')?;
        let (wanted, bare) = rest.split_once(',')?;
        let mut bound = message.as_bytes()[..message.len() - bare.len()].to_vec();
        match (binding, flag) {
            (ChannelBinding::TlsExporter(value), "p=tls-exporter") => bound.extend(value),
            // `y` means that the client supports channel binding but believes that the server does not. If
            // the server did announce channel binding, an attacker has removed the announcement, so `y` is
            // refused.
            (ChannelBinding::NotOffered, "n" | "y") | (ChannelBinding::NotUsed, "n") => {}
            _ => return None,
        }
        let authorization_id = match wanted.strip_prefix("a=") {
            // GNU SASL sends an empty authorization id, although the grammar does not allow it.
            Some("") => None,
            Some(name) => Some(unescape(name)?),
            None if wanted.is_empty() => None,
            None => return None,
        };
        // An attribute `m=` before the name would be a mandatory extension. None is supported, so such a
        // message is refused.
        let (login, rest) = bare.strip_prefix("n=")?.split_once(',')?;
        let nonce = rest.strip_prefix("r=")?.split(',').next().filter(|nonce| !nonce.is_empty())?;
        let login = unescape(login)?;
        let nonce = nonce.to_owned();
        let bare = bare.to_owned();
        Some(Self { authorization_id, login, nonce, bare, bound })
    }
}

/// Decodes `=2C` and `=3D`. Returns `None` for an empty name, or if `=` is followed by anything else.
fn unescape(name: &str) -> Option<String> {
    let mut parts = name.split('=');
    let mut text = parts.next()?.to_owned();
    for part in parts {
        let (escaped, rest) = part.split_at_checked(2)?;
        text.push(match escaped {
            "2C" => ',',
            "3D" => '=',
            _ => return None,
        });
        text.push_str(rest);
    }
    (!text.is_empty() && !text.contains('\0')).then_some(text)
}

/// The server's first message, and the data needed to check the client's answer.
#[derive(Debug)]
pub struct Challenge {
    first: ClientFirst,
    /// The client's nonce followed by the server's nonce.
    nonce: String,
    text: String,
}

impl Challenge {
    pub(super) fn new(first: ClientFirst, salt: &[u8], iterations: u32, server_nonce: &str) -> Self {
        let nonce = format!("{}{server_nonce}", first.nonce);
        let text = format!("r={nonce},s={},i={iterations}", STANDARD.encode(salt));
        Self { first, nonce, text }
    }

    /// Returns the server's first message.
    pub(super) fn text(&self) -> &str {
        &self.text
    }

    /// Reads the answer, `c=…,r=nonce,p=proof`.
    pub(super) fn answer(self, message: &str) -> Option<ClientProof> {
        let (without_proof, proof) = message.rsplit_once(",p=")?;
        let mut attributes = without_proof.split(',');
        let bound = STANDARD.decode(attributes.next()?.strip_prefix("c=")?).ok()?;
        if bound != self.first.bound || attributes.next()?.strip_prefix("r=")? != self.nonce {
            return None;
        }
        let proof = STANDARD.decode(proof).ok()?.try_into().ok()?;
        let signed = format!("{},{},{without_proof}", self.first.bare, self.text);
        let ClientFirst { authorization_id, login, .. } = self.first;
        Some(ClientProof { authorization_id, login, signed, proof })
    }
}

/// The client's second message.
#[derive(Debug, Clone)]
pub struct ClientProof {
    pub(super) authorization_id: Option<String>,
    pub(super) login: String,
    /// `AuthMessage`, the text that both sides sign.
    signed: String,
    proof: [u8; 32],
}

impl ClientProof {
    /// Returns the server's last message if the proof shows that the client knows the password from which
    /// `verifier` was derived.
    pub(super) fn verify(&self, verifier: &ScramVerifier) -> Option<String> {
        let (stored_key, server_key) = verifier.keys.expose().split_at(32);
        let mut client_key = sign(stored_key, self.signed.as_bytes());
        client_key.iter_mut().zip(self.proof).for_each(|(octet, proof)| *octet ^= proof);
        let computed = digest::digest(&digest::SHA256, &client_key);
        verify_slices_are_equal(computed.as_ref(), stored_key).ok()?;
        Some(format!("v={}", STANDARD.encode(sign(server_key, self.signed.as_bytes()))))
    }
}

/// Derives the keys of a password (RFC 5802 §3). Takes some milliseconds.
pub(super) fn derive(password: &Secret<String>, salt: &[u8], iterations: NonZeroU32) -> ScramVerifier {
    let prepared = prepare(password.expose());
    let mut salted = [0; 32];
    pbkdf2::derive(pbkdf2::PBKDF2_HMAC_SHA256, iterations, salt, prepared.expose().as_bytes(), &mut salted);
    let salted = Secret::new(salted);
    let client_key = Secret::new(sign(salted.expose(), b"Client Key"));
    let mut keys = [0; 64];
    keys[..32].copy_from_slice(digest::digest(&digest::SHA256, client_key.expose()).as_ref());
    keys[32..].copy_from_slice(&sign(salted.expose(), b"Server Key"));
    ScramVerifier { iterations: iterations.get(), keys: Secret::new(keys) }
}

/// Prepares a password as clients do, by SASLprep (RFC 4013 §2). SASLprep's checks for prohibited input are
/// omitted, because a client can log in only with a password that passes them.
fn prepare(password: &str) -> Secret<String> {
    if password.is_ascii() {
        return Secret::new(password.to_owned());
    }
    let is_dropped = |letter: &char| {
        matches!(letter, '\u{ad}' | '\u{34f}' | '\u{1806}' | '\u{180b}'..='\u{180d}' | '\u{200b}'..='\u{200d}')
            || matches!(letter, '\u{2060}' | '\u{fe00}'..='\u{fe0f}' | '\u{feff}')
    };
    let mapped = Secret::new(password.chars().filter(|letter| !is_dropped(letter)).collect::<String>());
    Secret::new(ComposingNormalizerBorrowed::new_nfkc().normalize(mapped.expose()).into_owned())
}

fn sign(key: &[u8], text: &[u8]) -> [u8; 32] {
    let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), text);
    tag.as_ref().try_into().expect("HMAC-SHA-256 has 32 octets")
}

#[cfg(test)]
mod tests {
    use super::*;

    const FIRST: &str = "n,,n=user,r=rOprNGfwEbeRWgbNEkqO";
    const SERVER_NONCE: &str = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
    const FINAL: &str = "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,\
                         p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=";

    fn challenge(first: &str, binding: ChannelBinding) -> Challenge {
        let salt = STANDARD.decode("W22ZaJ0SNY7soEsUEjb6gQ==").expect("base64");
        let first = ClientFirst::parse(first, binding).expect("valid");
        Challenge::new(first, &salt, 4096, SERVER_NONCE)
    }

    fn keys(password: &str) -> ScramVerifier {
        let salt = STANDARD.decode("W22ZaJ0SNY7soEsUEjb6gQ==").expect("base64");
        derive(&Secret::new(password.to_owned()), &salt, NonZeroU32::new(4096).expect("positive"))
    }

    #[test]
    fn exchange_matches_rfc_7677_example() {
        let challenge = challenge(FIRST, ChannelBinding::NotOffered);
        assert_eq!(
            challenge.text(),
            "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096"
        );
        let proof = challenge.answer(FINAL).expect("valid");
        assert_eq!(proof.login, "user");
        let signature = proof.verify(&keys("pencil"));
        assert_eq!(signature.as_deref(), Some("v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="));
        assert_eq!(proof.verify(&keys("Pencil")), None);
    }

    #[test]
    fn channel_binding_cannot_be_removed_or_moved() {
        let bound = ChannelBinding::TlsExporter([7; 32]);
        let other = ChannelBinding::TlsExporter([8; 32]);
        let message = "p=tls-exporter,,n=user,r=x";
        for (first, binding, is_valid) in [
            ("n,,n=user,r=x", ChannelBinding::NotUsed, true),
            ("y,,n=user,r=x", ChannelBinding::NotOffered, true),
            ("y,,n=user,r=x", ChannelBinding::NotUsed, false),
            ("n,,n=user,r=x", bound, false),
            ("p=tls-unique,,n=user,r=x", bound, false),
            (message, ChannelBinding::NotUsed, false),
            (message, bound, true),
        ] {
            assert_eq!(ClientFirst::parse(first, binding).is_some(), is_valid, "{first} {binding:?}");
        }
        let value = STANDARD.encode([b"p=tls-exporter,,".as_slice(), &[7; 32]].concat());
        let answer = format!("c={value},r=x{SERVER_NONCE},p={}", STANDARD.encode([0; 32]));
        assert!(challenge(message, bound).answer(&answer).is_some());
        assert!(challenge(message, other).answer(&answer).is_none());
    }

    #[test]
    fn malformed_messages_are_refused() {
        for first in [
            "",
            "n",
            "n,",
            "n,,",
            "n,,n=user",
            "n,,n=user,",
            "n,,n=user,r=",
            "n,,n=,r=x",
            "n,,n=a=2,r=x",
            "n,,n=a=2c,r=x",
            "n,,m=x,n=user,r=x",
            "n,b=x,n=user,r=x",
            "n,,n=a=\u{e9}\u{e9},r=x",
        ] {
            assert!(ClientFirst::parse(first, ChannelBinding::NotOffered).is_none(), "{first}");
        }
        let escaped =
            ClientFirst::parse("n,a=b=2Cc,n=a=3D=2C,r=x", ChannelBinding::NotOffered).expect("valid");
        assert_eq!((escaped.login.as_str(), escaped.authorization_id.as_deref()), ("a=,", Some("b,c")));
        for answer in [
            "",
            ",p=",
            "c=biws",
            &FINAL.replace("biws", "eSws"),
            &FINAL.replace("r=rO", "r=r0"),
            &FINAL.replace("p=dHzb", "p="),
        ] {
            assert!(challenge(FIRST, ChannelBinding::NotOffered).answer(answer).is_none(), "{answer}");
        }
    }

    #[test]
    fn passwords_are_prepared_per_rfc_4013() {
        for (typed, prepared) in
            [("I\u{ad}X", "IX"), ("user", "user"), ("\u{aa}", "a"), ("\u{2168}", "IX"), ("a\u{a0}b", "a b")]
        {
            assert_eq!(prepare(typed).expose(), prepared, "{typed:?}");
        }
    }
}
