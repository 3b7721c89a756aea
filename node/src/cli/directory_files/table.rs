//! Reads tables that were saved by a spreadsheet program. Commas, semicolons or tabs separate the values, and
//! there may be title lines above the header.

use std::collections::VecDeque;
use std::io::{BufRead, Read};

use anyhow::{Context as _, anyhow};
use csv::{ReaderBuilder, StringRecord, Trim};

/// Maximum number of lines above the header.
const TITLE_LINES: usize = 20;

/// Number of rows that are read ahead, to tell what the columns contain.
const SAMPLE_ROWS: usize = 1_000;

/// What the name of a column tells.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Heading {
    /// The column may contain the addresses. A header needs such a column.
    Address,
    Known,
    Unknown,
}

/// A table with a header.
pub(super) struct Table<R: Read> {
    /// The names of the columns.
    pub(super) header: Vec<String>,
    ahead: VecDeque<anyhow::Result<Row>>,
    records: csv::StringRecordsIntoIter<R>,
    /// Correction to add to line numbers. It is 1 if lines end in CRLF, because the parser counts the LF of a
    /// line only when it has begun the next line.
    uncounted_lines: u64,
}

/// A row that has a value.
pub(super) struct Row {
    pub(super) line: u64,
    record: StringRecord,
}

impl Row {
    /// Returns the value in a column. It is empty if the row or the table lacks the column.
    pub(super) fn get(&self, column: impl Into<Option<usize>>) -> &str {
        column.into().and_then(|column| self.record.get(column)).unwrap_or_default()
    }

    /// Fails if the row has values beyond the header. Its values may then be in the wrong columns.
    pub(super) fn check_length(&self, header: &[String]) -> Result<(), String> {
        match self.record.iter().skip(header.len()).all(str::is_empty) {
            true => Ok(()),
            false => {
                Err("more values than columns: put quotes around a value that contains the separator".into())
            }
        }
    }
}

impl<R: BufRead> Table<R> {
    /// Finds the header in what `input` has buffered. `example` is a header for the error message.
    pub(super) fn open(
        mut input: R,
        heading: impl Fn(&str) -> Heading,
        example: &str,
    ) -> anyhow::Result<Self> {
        let start = input.fill_buf()?;
        let (delimiter, titles) = find_header(start, heading).with_context(|| {
            format!("no header found: add a line with the column names, for example {example}")
        })?;
        let first = start.split_inclusive(|octet| *octet == b'\n').next().unwrap_or_default();
        let uncounted_lines = u64::from(first.ends_with(b"\r\n"));
        let mut records = reader(input, delimiter).into_records();
        let header = records.nth(titles).context("no header found")?.context("reading the header")?;
        let header = header.iter().map(str::to_owned).collect();
        let mut table = Self { header, ahead: VecDeque::new(), records, uncounted_lines };
        table.ahead = std::iter::from_fn(|| table.read()).take(SAMPLE_ROWS).collect();
        Ok(table)
    }
}

impl<R: Read> Table<R> {
    /// Returns the first rows without consuming them.
    pub(super) fn sample(&self) -> Vec<&Row> {
        self.ahead.iter().flatten().collect()
    }

    fn read(&mut self) -> Option<anyhow::Result<Row>> {
        let line =
            |position: Option<&csv::Position>| position.map_or(0, csv::Position::line) + self.uncounted_lines;
        loop {
            match self.records.next()? {
                // Skips a row without any value. Spreadsheets write such rows below the data.
                Ok(record) if record.iter().all(str::is_empty) => {}
                // Files that were joined repeat the header.
                Ok(record) if record.iter().eq(&self.header) => {}
                Ok(record) => return Some(Ok(Row { line: line(record.position()), record })),
                Err(error) if matches!(error.kind(), csv::ErrorKind::Utf8 { .. }) => {
                    let line = line(error.position());
                    return Some(Err(anyhow!("line {line} is not UTF-8: save the file as \"CSV UTF-8\"")));
                }
                Err(error) => return Some(Err(error.into())),
            }
        }
    }
}

impl<R: Read> Iterator for Table<R> {
    type Item = anyhow::Result<Row>;

    fn next(&mut self) -> Option<Self::Item> {
        self.ahead.pop_front().or_else(|| self.read())
    }
}

fn reader<R: Read>(input: R, delimiter: u8) -> csv::Reader<R> {
    ReaderBuilder::new()
        .has_headers(false)
        .flexible(true)
        .trim(Trim::All)
        .delimiter(delimiter)
        .from_reader(input)
}

/// Returns the separator, and the number of records above the header. The header is the first record that
/// names a column of addresses. A record with a single value may be a title, such as `Account`, so a later
/// record that names several columns takes precedence.
fn find_header(start: &[u8], heading: impl Fn(&str) -> Heading) -> Option<(u8, usize)> {
    let mut candidates = Vec::new();
    for delimiter in [b',', b';', b'\t'] {
        for (titles, record) in reader(start, delimiter).into_byte_records().take(TITLE_LINES).enumerate() {
            let Ok(record) = record else { break };
            let names: Vec<_> =
                record.iter().filter(|name| !name.is_empty()).map(String::from_utf8_lossy).collect();
            let headings: Vec<_> = names.iter().map(|name| heading(name)).collect();
            let known = headings.iter().filter(|heading| **heading != Heading::Unknown).count();
            let is_data = names.iter().any(|name| name.contains('@'));
            if headings.contains(&Heading::Address) && !is_data {
                candidates.push((titles, std::cmp::Reverse((known, record.len())), names.len(), delimiter));
            }
        }
    }
    candidates.sort_by_key(|(titles, known, ..)| (*titles, *known));
    let is_first = |titles: usize| candidates.first().is_some_and(|first| first.0 == titles);
    let header =
        candidates.iter().find(|(titles, known, names, _)| known.0.0 > 1 || *names > 1 && is_first(*titles));
    header.or(candidates.first()).map(|(titles, _, _, delimiter)| (*delimiter, *titles))
}

#[cfg(test)]
mod tests {
    use super::super::words::fold;
    use super::*;

    fn open(text: &str) -> anyhow::Result<Table<&[u8]>> {
        let heading = |name: &str| match fold(name).as_str() {
            "address" | "email" => Heading::Address,
            "name" => Heading::Known,
            _ => Heading::Unknown,
        };
        Table::open(text.as_bytes(), heading, "address,name")
    }

    fn rows(text: &str) -> Vec<(u64, String)> {
        let table = open(text).expect("a header");
        let place =
            |names: &[&str]| table.header.iter().position(|name| names.contains(&fold(name).as_str()));
        let address = place(&["address", "email"]);
        let name = place(&["name"]);
        let facts = |row: Row| (row.line, format!("{}|{}", row.get(address), row.get(name)));
        table.map(|row| facts(row.expect("a row"))).collect()
    }

    #[test]
    fn tables_of_all_spreadsheets_read_alike() {
        let wanted = [(2, "a@b.c|M\u{fc}ller, Ann".to_owned()), (3, "d@e.f|".to_owned())];
        assert_eq!(rows("E-Mail,Name\na@b.c,\"M\u{fc}ller, Ann\"\nd@e.f,\n"), wanted);
        assert_eq!(rows("Name;Other;Address\r\nM\u{fc}ller, Ann;x;a@b.c\r\n;;d@e.f\r\n;;\r\n"), wanted);
        assert_eq!(rows("address\tname\na@b.c\tM\u{fc}ller, Ann\nd@e.f"), wanted);
        assert_eq!(rows("Accounts;;\n\naddress;name\na@b.c;x\n"), [(4, "a@b.c|x".to_owned())]);
        assert_eq!(rows("E-Mail\nsince May, 2027\naddress;name\na@b.c;x\n"), [(4, "a@b.c|x".to_owned())]);
    }

    #[test]
    fn tables_without_header_are_rejected() {
        let error = open("a@b.c,Ann\n").err().expect("no header");
        assert!(error.to_string().contains("address,name"), "{error}");
    }
}
