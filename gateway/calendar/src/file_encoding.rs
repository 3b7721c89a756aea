//! Converts the calendar and contact files of old programs to UTF-8. It works line by line, because files
//! get joined, a line can name its own encoding, and a fold can be inside a character.

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{Encoding, WINDOWS_1252};

use crate::content::{declared_encoding, decode_file, is_surely_utf8};

/// Returns the likely encoding of the lines that are not Unicode and name none, if there are such lines.
pub fn guess(file: &[u8]) -> Option<&'static Encoding> {
    let file = decode_file(file);
    let sample = unlabelled(&file).filter(|line| !is_utf8(line)).collect::<Vec<_>>().join(&b'\n');
    let high = sample.iter().filter(|octet| !octet.is_ascii()).count();
    if high > 0
        && let Some(declared) = declared_encoding(&file)
    {
        return Some(declared);
    }
    // The detector needs some evidence. A few accents are most likely Western.
    if high < 16 && !sample.windows(4).any(|run| run.iter().all(|octet| !octet.is_ascii())) {
        return (high > 0).then_some(WINDOWS_1252);
    }
    let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
    detector.feed(&sample, true);
    Some(detector.guess(None, Utf8Detection::Deny))
}

/// Converts UTF-16, and the lines that are in `encoding`. Lines keep their numbers.
pub fn decode(file: &[u8], encoding: Option<&'static Encoding>) -> Vec<u8> {
    let file = decode_file(file);
    let Some(encoding) = encoding else { return file.into_owned() };
    // In the encodings of East Asia, a short name can be valid UTF-8 by chance.
    let is_sure = |line: &[u8]| str::from_utf8(line).is_ok_and(|text| is_surely_utf8(text, encoding));
    let vote = |line: Vec<u8>| i64::from(is_sure(&line)) - i64::from(!is_utf8(&line));
    let trusts_utf8 = encoding.is_single_byte() || unlabelled(&file).map(vote).sum::<i64>() > 0;
    // A table has no folds, and one encoding.
    if !file.windows(7).any(|part| part.eq_ignore_ascii_case(b"BEGIN:V"))
        && !is_utf8(&file)
        && is_table(&file)
    {
        return encoding.decode(&file).0.into_owned().into_bytes();
    }
    let mut decoded = Vec::with_capacity(file.len());
    for folded in folded_lines(&file) {
        match unfold_unlabelled(folded).filter(|line| !(is_sure(line) || trusts_utf8 && is_utf8(line))) {
            Some(line) => {
                decoded.extend_from_slice(encoding.decode_without_bom_handling(&line).0.as_bytes());
                decoded.extend(folded.iter().filter(|octet| is_line_end(octet)));
            }
            None => decoded.extend_from_slice(folded),
        }
    }
    decoded
}

fn is_utf8(line: &[u8]) -> bool {
    str::from_utf8(line).is_ok()
}

fn is_table(file: &[u8]) -> bool {
    file.split(is_line_end)
        .take(20)
        .any(|line| !line.contains(&b':') && line.iter().any(|it| b",;\t".contains(it)))
}

fn is_line_end(octet: &u8) -> bool {
    matches!(octet, b'\r' | b'\n')
}

fn folded_lines(file: &[u8]) -> impl Iterator<Item = &[u8]> {
    file.chunk_by(|one, next| !is_line_end(one) || is_line_end(next) || matches!(next, b' ' | b'\t'))
}

fn unlabelled(file: &[u8]) -> impl Iterator<Item = Vec<u8>> {
    folded_lines(file).filter_map(unfold_unlabelled)
}

/// Returns `None` if the line is ASCII, or has a byte order mark or the parameter `CHARSET`.
fn unfold_unlabelled(folded: &[u8]) -> Option<Vec<u8>> {
    let head = folded.split(|octet| *octet == b':').next()?;
    if folded.is_ascii()
        || folded.starts_with("\u{feff}".as_bytes())
        || head.windows(9).any(|part| part.eq_ignore_ascii_case(b";CHARSET="))
    {
        return None;
    }
    let mut pieces = folded.split(is_line_end);
    let mut line = pieces.next()?.to_vec();
    line.extend(pieces.flat_map(|piece| piece.iter().skip(1)));
    Some(line)
}

#[cfg(test)]
mod tests {
    use encoding_rs::{GBK, WINDOWS_1251};

    use super::*;

    #[test]
    fn only_lines_in_unknown_encoding_are_converted() {
        let kept = b"A:J\xc3\r\n \xb6rg\r\nB;CHARSET=KOI8-R:\xf1\r\n";
        assert_eq!(guess(kept), None);
        for (encoding, text) in [(WINDOWS_1251, "FN:Иван Петров\r\n"), (WINDOWS_1252, "FN:Zoé\r\n")]
        {
            let file = [&kept[..], &encoding.encode(text).0].concat();
            assert_eq!(guess(&file), Some(encoding));
            assert_eq!(decode(&file, Some(encoding)), [kept, text.as_bytes()].concat());
        }
        let chinese = b"A:\xd5\r\n \xc5\nB:\xc0\xee\nC:\xd2\xb6\n";
        assert_eq!(decode(chinese, Some(GBK)), "A:张\r\n\nB:李\nC:叶\n".as_bytes());
        assert_eq!(decode(&GBK.encode("FN:谢伟\n").0, Some(GBK)), "FN:谢伟\n".as_bytes());
        assert_eq!(decode("FN:谢伟\nN:Ян\n".as_bytes(), Some(GBK)), "FN:谢伟\nN:Ян\n".as_bytes());
        assert_eq!(guess(&GBK.encode("N;CHARSET=gb2312:张\nFN:张\n").0), Some(GBK));
    }
}
