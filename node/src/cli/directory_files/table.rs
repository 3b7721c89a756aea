//! Reads tables that were saved by a spreadsheet program. Commas, semicolons or tabs separate the values, and
//! there may be title lines above the header.

use std::io::Read;

use anyhow::{Context as _, bail};
use csv::{ReaderBuilder, StringRecord, Trim};

/// Maximum number of lines above the header.
const TITLE_LINES: usize = 20;

/// A table with a header.
pub(super) struct Table<R: Read> {
    records: csv::StringRecordsIntoIter<R>,
    /// For each column of the file, its index in the list of wanted columns.
    columns: Vec<Option<usize>>,
    count: usize,
    /// Correction to add to line numbers. It is 1 if lines end in CRLF, because the parser counts the LF of a
    /// line only when it has begun the next line.
    uncounted_lines: u64,
}

/// A row: its line number, and a value for each wanted column. A missing value is empty.
pub(super) struct Row {
    pub(super) line: u64,
    pub(super) values: Vec<String>,
}

impl<R: Read> Table<R> {
    /// Finds the header. `first` is a line of the file, from which the separator is detected. `wanted` lists
    /// the accepted names of each column. The first column in `wanted` is required. Also returns the names of
    /// the columns that are not wanted.
    pub(super) fn open(input: R, first: &str, wanted: &[&[&str]]) -> anyhow::Result<(Self, Vec<String>)> {
        let count = |separator: &u8| first.bytes().filter(|octet| octet == separator).count();
        let delimiter =
            [b',', b';', b'\t'].into_iter().max_by_key(|separator| (count(separator), *separator == b','));
        let mut records = ReaderBuilder::new()
            .has_headers(false)
            .flexible(true)
            .trim(Trim::All)
            .delimiter(delimiter.unwrap_or(b','))
            .from_reader(input)
            .into_records();
        let uncounted_lines = u64::from(first.ends_with("\r\n"));
        for _ in 0..TITLE_LINES {
            let Some(record) = records.next() else { break };
            let record = record.context("reading the header")?;
            let place = |name: &str| wanted.iter().position(|names| names.contains(&fold(name).as_str()));
            let columns: Vec<_> = record.iter().map(place).collect();
            if columns.contains(&Some(0)) {
                let unknown =
                    record.iter().zip(&columns).filter(|(name, place)| place.is_none() && !name.is_empty());
                let unknown = unknown.map(|(name, _)| name.to_owned()).collect();
                return Ok((Self { records, columns, count: wanted.len(), uncounted_lines }, unknown));
            }
        }
        let names: Vec<&str> = wanted.iter().map(|names| names[0]).collect();
        bail!("no header found: add a line with the column names, for example {}", names.join(","))
    }

    fn row(&self, record: &StringRecord) -> Row {
        let mut values = vec![String::new(); self.count];
        for (value, place) in record.iter().zip(&self.columns) {
            if let Some(place) = place {
                value.clone_into(&mut values[*place]);
            }
        }
        Row { line: record.position().map_or(0, csv::Position::line) + self.uncounted_lines, values }
    }
}

impl<R: Read> Iterator for Table<R> {
    type Item = anyhow::Result<Row>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            match self.records.next()? {
                // Skips a row without any value. Spreadsheets write such rows below the data.
                Ok(record) if record.iter().all(str::is_empty) => {}
                Ok(record) => return Some(Ok(self.row(&record))),
                Err(error) if matches!(error.kind(), csv::ErrorKind::Utf8 { .. }) => {
                    let line = error.position().map_or(0, csv::Position::line);
                    let text = format!("line {line} is not UTF-8: save the file as \"CSV UTF-8\"");
                    return Some(Err(anyhow::anyhow!(text)));
                }
                Err(error) => return Some(Err(error.into())),
            }
        }
    }
}

/// Returns a column name in lower case, without spaces and punctuation.
fn fold(name: &str) -> String {
    name.chars().filter(|character| character.is_alphanumeric()).flat_map(char::to_lowercase).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const WANTED: &[&[&str]] = &[&["address", "email"], &["name"]];

    fn rows(text: &str) -> Vec<(u64, String)> {
        let (table, _) =
            Table::open(text.as_bytes(), text.split_inclusive('\n').next().unwrap_or_default(), WANTED)
                .expect("a header");
        table.map(|row| row.expect("a row")).map(|row| (row.line, row.values.join("|"))).collect()
    }

    #[test]
    fn tables_of_all_spreadsheets_read_alike() {
        let wanted = [(2, "a@b.c|M\u{fc}ller, Ann".to_owned()), (3, "d@e.f|".to_owned())];
        assert_eq!(rows("E-Mail,Name\na@b.c,\"M\u{fc}ller, Ann\"\nd@e.f,\n"), wanted);
        assert_eq!(rows("Name;Other;Address\r\nM\u{fc}ller, Ann;x;a@b.c\r\n;;d@e.f\r\n;;\r\n"), wanted);
        assert_eq!(rows("address\tname\na@b.c\tM\u{fc}ller, Ann\nd@e.f"), wanted);
        assert_eq!(rows("Accounts;;\n\naddress;name\na@b.c;x\n"), [(4, "a@b.c|x".to_owned())]);
    }

    #[test]
    fn tables_without_header_are_rejected() {
        let text = "a@b.c,Ann\n";
        let error = Table::open(text.as_bytes(), text, WANTED).err().expect("no header");
        assert!(error.to_string().contains("address,name"), "{error}");
    }
}
