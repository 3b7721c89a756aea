//! Generates the mail of a working day, 75 kB on average. Half of the messages are replies.

use rand::Rng as _;
use rand::rngs::SmallRng;

use super::text::{Kind, LINE_OCTETS, LINES, MessageGenerator};

/// The parts of a message.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Shape {
    lines: usize,
    /// Whether the text is repeated as HTML.
    has_html: bool,
    image_octets: usize,
}

impl Shape {
    /// Returns the shape of a message with only this many lines of text.
    pub(crate) fn text(lines: usize) -> Self {
        Self { lines, has_html: false, image_octets: 0 }
    }

    /// Returns the shape of the message with this number. Of any hundred consecutive ones, 25 are short text, nine
    /// have an image, and one has a large image.
    pub(crate) fn nth(number: usize, random: &mut SmallRng) -> Self {
        let (lines, image_octets) = match number * 37 % 100 {
            0..25 => return Self::text(random.random_range(10..40)),
            25..90 => (random.random_range(41..191), 0),
            90..99 => (60, random.random_range(50_000..500_000)),
            _ => (60, random.random_range(2_500_000..3_000_000)),
        };
        Self { lines, has_html: true, image_octets }
    }
}

impl MessageGenerator {
    /// Returns a message. Its Message-ID is new even if `random` repeats itself.
    pub(crate) fn office(&self, from: &str, to: &[String], shape: Shape, random: &mut SmallRng) -> Vec<u8> {
        let mut out = Vec::with_capacity(1_000 + shape.lines * 4 * LINE_OCTETS + shape.image_octets);
        self.write_office_header(from, to, random, &mut out);
        if shape.image_octets > 0 {
            out.extend_from_slice(b"Content-Type: multipart/mixed; boundary=outer\r\n\r\n--outer\r\n");
        }
        if shape.has_html {
            out.extend_from_slice(b"Content-Type: multipart/alternative; boundary=inner\r\n\r\n--inner\r\n");
        }
        out.extend_from_slice(b"Content-Type: text/plain; charset=utf-8\r\n\r\n");
        let text = out.len();
        self.write_lines(Kind::Text, shape.lines * LINE_OCTETS, random, &mut out);
        if shape.has_html {
            out.extend_from_slice(b"--inner\r\nContent-Type: text/html; charset=utf-8\r\n\r\n<table>\r\n");
            for line in 0..shape.lines {
                out.extend_from_slice(b"<tr><td style=\"font-family: Arial, sans-serif; padding: 4px\">\r\n");
                out.extend_from_within(text + line * LINE_OCTETS..text + (line + 1) * LINE_OCTETS);
                out.extend_from_slice(b"</td></tr>");
            }
            out.extend_from_slice(b"</table><a href=\"https://sender.test/more\">more</a>\r\n--inner--\r\n");
        }
        if shape.image_octets > 0 {
            out.extend_from_slice(
                b"--outer\r\nContent-Type: image/jpeg\r\nContent-Transfer-Encoding: base64\r\n\
                  Content-Disposition: attachment; filename=photo.jpg\r\n\r\n",
            );
            self.write_lines(Kind::Attachment, shape.image_octets, random, &mut out);
            out.extend_from_slice(b"--outer--\r\n");
        }
        out
    }

    fn write_office_header(&self, from: &str, to: &[String], random: &mut SmallRng, out: &mut Vec<u8>) {
        let id: u128 = rand::random();
        let date = format!("Thu, 05 Nov 2026 {:02}:{:02}:{:02} +0000", id % 24, id % 59, id % 53);
        let name = from.split('@').next().unwrap_or_default();
        let to = to[..to.len().min(3)].join(",\r\n ");
        let mut fields = format!(
            "Received: from desk.sender.test (10.1.2.3) by relay.sender.test with ESMTPS id {:x}; {date}\r\n\
             From: \"{name}\" <{from}>\r\nTo: {to}\r\nDate: {date}\r\nMessage-ID: <{id:032x}@sender.test>\r\n\
             MIME-Version: 1.0\r\n",
            id as u64
        );
        let topic = random.random_range(0..LINES);
        let prefix = if random.random() { "Re: " } else { "" };
        if !prefix.is_empty() {
            fields += &format!(
                "In-Reply-To: <topic{topic}@sender.test>\r\nReferences: <topic{topic}@sender.test>\r\n"
            );
        }
        fields += &format!("Subject: {prefix}");
        out.extend_from_slice(fields.as_bytes());
        out.extend_from_slice(&self.line(topic)[..50]);
        out.extend_from_slice(b"\r\n");
    }
}
