//! Generates the messages. The same number gives the same message.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use rand::rngs::StdRng;
use rand::{Rng as _, RngCore as _, SeedableRng as _};

/// Every tenth message contains this word.
pub(super) const SEARCHED_WORD: &str = "haystackneedle";

/// Returns the fields that the author of a message has written.
pub(super) fn header(number: usize) -> String {
    format!(
        "From: sender{number}@elsewhere.test\r\nSubject: number {number}\r\nMessage-ID: <{number}@distant.test>\r\n"
    )
}

/// Returns the fields of about 2 kB that servers add on the way. Their signatures cannot be compressed.
fn trace(number: usize) -> String {
    let hop = |hop: usize| {
        format!(
            "Received: from relay{hop}.elsewhere.test (relay{hop}.elsewhere.test [192.0.2.{hop}])\r\n\
             \tby mx.elsewhere.test with ESMTPS id {number}; Fri, 1 Jan 2027 12:00:0{hop} +0000\r\n\
             DKIM-Signature: v=1; a=rsa-sha256; c=relaxed/relaxed; d=elsewhere.test; s=hop{hop};\r\n\
             \th=from:to:subject:date:message-id:mime-version:content-type; b=\r\n\t{}\r\n",
            attachment(3 * number + hop, 256).replace('\n', "\n\t")
        )
    };
    (0..3).map(hop).collect()
}

/// Returns a message with a header of about 2 kB, and a text of about 4 kB.
pub fn message(number: usize) -> String {
    let mut dice = StdRng::seed_from_u64(number as u64);
    let mut text = trace(number) + &header(number) + "\r\n";
    for _ in 0..50 {
        let words: Vec<_> = (0..8).map(|_| format!("word{}", dice.random_range(0..5_000))).collect();
        text += &(words.join(" ") + "\r\n");
    }
    text + if number.is_multiple_of(10) { SEARCHED_WORD } else { "end" } + "\r\n"
}

/// Returns [`message`] without the fields that servers add, and with a tenth of its words.
pub(super) fn short_message(number: usize) -> String {
    let whole = message(number);
    let (_, text) = whole.split_once("\r\n\r\n").expect("a header");
    let lines: String = text.split_inclusive('\n').take(5).collect();
    format!("{}\r\n{lines}", header(number))
}

/// Returns this many random octets in lines of base64, without the last line end.
pub(super) fn attachment(number: usize, octets: usize) -> String {
    let mut noise = vec![0; octets];
    StdRng::seed_from_u64(number as u64).fill_bytes(&mut noise);
    noise.chunks(57).map(|line| BASE64_STANDARD.encode(line)).collect::<Vec<_>>().join("\r\n")
}

/// Returns a message whose second part is [`attachment`].
pub(super) fn with_attachment(number: usize, octets: usize) -> String {
    format!(
        "{}Content-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\n\r\nSee the file.\r\n--b\r\n\
         Content-Type: image/jpeg\r\nContent-Transfer-Encoding: base64\r\n\r\n{}\r\n--b--\r\n",
        header(number),
        attachment(number, octets)
    )
}
