//! Reads files that have one account on each line.

use std::io::{BufRead, Read as _};

use anyhow::{Context as _, bail};

use super::ldif::IMPORT_LINE_OCTETS;

/// The lines of a file that are not empty, with their numbers. The length of a line is limited.
pub(super) struct Lines<R> {
    input: R,
    number: u64,
}

impl<R: BufRead> Lines<R> {
    pub(super) fn new(input: R) -> Self {
        Self { input, number: 0 }
    }

    fn next_line(&mut self) -> anyhow::Result<Option<(u64, Vec<u8>)>> {
        loop {
            self.number += 1;
            let number = self.number;
            let most = IMPORT_LINE_OCTETS;
            let mut line = Vec::new();
            let read = (&mut self.input).take(most as u64 + 1).read_until(b'\n', &mut line);
            read.with_context(|| format!("reading line {number}"))?;
            if line.len() > most {
                bail!("line {number} is longer than {most} octets: expected one account on each line");
            }
            if line.is_empty() {
                return Ok(None);
            }
            if !line.trim_ascii().is_empty() {
                return Ok(Some((number, line)));
            }
        }
    }
}

impl<R: BufRead> Iterator for Lines<R> {
    type Item = anyhow::Result<(u64, Vec<u8>)>;

    fn next(&mut self) -> Option<Self::Item> {
        self.next_line().transpose()
    }
}
