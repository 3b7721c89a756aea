//! Parses the key with which DNS updates are signed (TSIG, RFC 8945). It accepts the formats that the tools
//! of BIND and Knot DNS print.

use std::str::FromStr;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hickory_resolver::proto::rr::rdata::tsig::TsigAlgorithm;
use hickory_resolver::proto::rr::{Name, TSigner};
use zeroize::Zeroizing;

/// Maximum difference between this server's clock and the name server's, in seconds (RFC 8945 §10).
const FUDGE_SECONDS: u16 = 300;

/// A TSIG key with its name and algorithm.
#[derive(Clone)]
pub struct TsigKey(pub(super) TSigner);

/// Why a text is not a TSIG key.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TsigKeyError {
    /// The text is in neither of the two supported formats.
    #[error("not a TSIG key: expected the output of tsig-keygen, or ALGORITHM:NAME:SECRET")]
    Form,
    /// The name is not a domain name.
    #[error("invalid name of the TSIG key: {0}")]
    Name(String),
    /// The algorithm is unknown or weak.
    #[error("TSIG algorithm {0} is not supported: use hmac-sha256")]
    Algorithm(String),
    /// The secret is not base64.
    #[error("the secret of the TSIG key is not base64")]
    Secret,
}

impl FromStr for TsigKey {
    type Err = TsigKeyError;

    /// Parses `key "NAME" { algorithm ALGORITHM; secret "SECRET"; };` (BIND's `tsig-keygen`), or a line
    /// `ALGORITHM:NAME:SECRET` that may begin with `#` (Knot DNS' `keymgr -t`).
    fn from_str(text: &str) -> Result<Self, TsigKeyError> {
        let (algorithm, name, secret) = triple(text).or_else(|| clause(text)).ok_or(TsigKeyError::Form)?;
        let owner = Name::from_ascii(name).map_err(|_| TsigKeyError::Name(name.to_owned()))?;
        let known = match algorithm.to_ascii_lowercase().trim_end_matches('.') {
            "hmac-sha256" => TsigAlgorithm::HmacSha256,
            "hmac-sha384" => TsigAlgorithm::HmacSha384,
            "hmac-sha512" => TsigAlgorithm::HmacSha512,
            _ => return Err(TsigKeyError::Algorithm(algorithm.to_owned())),
        };
        let secret = STANDARD.decode(secret).map(Zeroizing::new).map_err(|_| TsigKeyError::Secret)?;
        let signer = TSigner::new(secret.to_vec(), known, owner.to_lowercase(), FUDGE_SECONDS);
        signer.map(Self).map_err(|_| TsigKeyError::Algorithm(algorithm.to_owned()))
    }
}

/// Returns algorithm, name and secret of the line `ALGORITHM:NAME:SECRET`.
fn triple(text: &str) -> Option<(&str, &str, &str)> {
    text.lines().find_map(|line| {
        let (algorithm, rest) = line.trim_start_matches('#').trim().split_once(':')?;
        let (name, secret) = rest.split_once(':')?;
        algorithm.to_ascii_lowercase().starts_with("hmac-").then_some((algorithm, name, secret))
    })
}

/// Returns algorithm, name and secret of a `key` clause.
fn clause(text: &str) -> Option<(&str, &str, &str)> {
    let is_separator = |character: char| character.is_whitespace() || "{};\"".contains(character);
    let words: Vec<&str> = text.split(is_separator).filter(|word| !word.is_empty()).collect();
    let after = |keyword: &str| words.iter().skip_while(|word| **word != keyword).nth(1).copied();
    Some((after("algorithm")?, after("key")?, after("secret")?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_of_common_tools_are_read() {
        let bind = "key \"Mail\" {\n\talgorithm hmac-sha256;\n\tsecret \"c2VjcmV0\";\n};\n";
        let knot = "# hmac-sha256:mail:c2VjcmV0\nkey:\n  - id: mail\n    algorithm: hmac-sha256\n";
        for text in [bind, knot, "hmac-sha256:mail.:c2VjcmV0\n"] {
            let TsigKey(signer) = text.parse().unwrap_or_else(|error| panic!("{text}: {error}"));
            assert_eq!((signer.key(), signer.signer_name().to_ascii().as_str()), (&b"secret"[..], "mail."));
        }
        let wrong = |text: &str| text.parse::<TsigKey>().err().map(|error| error.to_string());
        for (text, part) in [
            ("c2VjcmV0", "tsig-keygen"),
            ("hmac-md5:mail:c2VjcmV0", "hmac-md5 is not supported"),
            ("hmac-sha256:mail:*", "base64"),
            ("hmac-sha256:a..b:c2VjcmV0", "invalid name"),
        ] {
            assert!(wrong(text).is_some_and(|said| said.contains(part)), "{text}: {:?}", wrong(text));
        }
    }
}
