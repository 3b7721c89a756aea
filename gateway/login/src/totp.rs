//! Codes of authenticator apps (TOTP, RFC 6238: HMAC-SHA-1, six digits, 30 seconds), and recovery codes.

use aws_lc_rs::constant_time::verify_slices_are_equal;
use aws_lc_rs::hmac;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use sterna_storage_directory::{CodeMatch, SecondFactor};
use sterna_storage_types::{Secret, Timestamp};

use super::app_password;

/// Seconds for which a code is valid.
const STEP_SECONDS: i64 = 30;
/// Number of codes before and after the current one that are also accepted, because the clock of a phone may
/// be off by half a minute.
const TOLERANCE: u64 = 1;
/// Number of recovery codes.
const RECOVERY_CODES: usize = 8;

/// Returns a new secret of 160 bits (RFC 4226 §4).
pub fn new_secret() -> Secret<Vec<u8>> {
    Secret::new(rand::random::<[u8; 20]>().to_vec())
}

/// Returns the secret as people type it into an app: base32 without padding (RFC 4648 §6).
pub fn secret_text(secret: &Secret<Vec<u8>>) -> String {
    data_encoding::BASE32_NOPAD.encode(secret.expose())
}

/// Returns the URI that apps read from a QR code. `account` is a mail address.
pub fn uri(secret: &Secret<Vec<u8>>, account: &str) -> String {
    const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'@').remove(b'.').remove(b'-').remove(b'_');
    let account = utf8_percent_encode(account, ESCAPED);
    format!("otpauth://totp/Sterna:{account}?secret={}&issuer=Sterna", secret_text(secret))
}

/// Returns the code for this time step (RFC 4226 §5.3).
fn code(secret: &[u8], step: u64) -> String {
    let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, secret);
    let tag = hmac::sign(&key, &step.to_be_bytes());
    let tag = tag.as_ref();
    let offset = usize::from(tag[tag.len() - 1] & 15);
    let value = tag[offset..offset + 4].iter().fold(0u32, |value, octet| value << 8 | u32::from(*octet));
    format!("{:06}", (value & 0x7fff_ffff) % 1_000_000)
}

/// Checks the typed text against the codes that are valid at `now` and against the recovery codes, and
/// returns the match, if any. Ignores spaces. The caller must refuse a code that was used before.
pub fn find(factor: &SecondFactor, typed: &str, now: Timestamp) -> Option<CodeMatch> {
    let digits: String = typed.chars().filter(|one| !one.is_whitespace()).collect();
    let present = u64::try_from(now.as_secs().div_euclid(STEP_SECONDS)).ok()?;
    let steps = present.saturating_sub(TOLERANCE)..=present + TOLERANCE;
    let is_code = |step: &u64| {
        verify_slices_are_equal(code(factor.secret.expose(), *step).as_bytes(), digits.as_bytes()).is_ok()
    };
    if let Some(step) = steps.rev().find(is_code) {
        return Some(CodeMatch::Step(step));
    }
    let recovery = app_password::hash(&Secret::new(typed.to_owned()))?;
    factor.recovery_codes.contains(&recovery).then_some(CodeMatch::Recovery(recovery))
}

/// Returns new recovery codes and their hashes. The codes look like app passwords, and are as hard to guess.
pub fn recovery_codes() -> (Vec<String>, Vec<[u8; 16]>) {
    let codes = (0..RECOVERY_CODES).map(|_| app_password::generate());
    codes.filter_map(|code| Some((code.expose().clone(), app_password::hash(&code)?))).unzip()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn factor() -> SecondFactor {
        SecondFactor {
            secret: Secret::new(b"12345678901234567890".to_vec()),
            is_confirmed: true,
            last_step: 0,
            recovery_codes: Vec::new(),
            created: Timestamp::from_secs(0),
        }
    }

    #[test]
    fn codes_match_rfc_6238() {
        // The test vectors of RFC 6238 Appendix B, reduced to their last six digits.
        for (seconds, expected) in [
            (59, "287082"),
            (1_111_111_109, "081804"),
            (1_111_111_111, "050471"),
            (1_234_567_890, "005924"),
            (2_000_000_000, "279037"),
            (20_000_000_000, "353130"),
        ] {
            let step = seconds as u64 / 30;
            assert_eq!(code(factor().secret.expose(), step), expected);
            let typed = format!("{} {}", &expected[..3], &expected[3..]);
            for (late, found) in [(0, true), (30, true), (-30, true), (60, false), (-60, false)] {
                let now = Timestamp::from_secs(seconds + late);
                let expected = found.then_some(CodeMatch::Step(step));
                assert_eq!(find(&factor(), &typed, now), expected, "{seconds} {late}");
            }
        }
    }

    #[test]
    fn secret_is_written_for_apps() {
        // RFC 4648 §10.
        for (octets, text) in
            [("f", "MY"), ("fo", "MZXQ"), ("foo", "MZXW6"), ("foob", "MZXW6YQ"), ("foobar", "MZXW6YTBOI")]
        {
            assert_eq!(secret_text(&Secret::new(octets.as_bytes().to_vec())), text);
        }
        let uri = uri(&factor().secret, "a+b@x.example");
        assert_eq!(
            uri,
            "otpauth://totp/Sterna:a%2Bb@x.example?secret=GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ&issuer=Sterna"
        );
    }

    #[test]
    fn recovery_code_is_found_however_typed() {
        let (codes, hashes) = recovery_codes();
        let factor = SecondFactor { recovery_codes: hashes.clone(), ..factor() };
        let typed = codes[2].to_uppercase().replace('-', " ");
        assert_eq!(find(&factor, &typed, Timestamp::from_secs(0)), Some(CodeMatch::Recovery(hashes[2])));
        assert_eq!(codes.len(), RECOVERY_CODES);
    }
}
