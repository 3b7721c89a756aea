//! Finds the sheet with the list in a workbook, and writes it as CSV. The line numbers are those of the rows.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufRead as _, BufReader, Cursor};

use anyhow::{Context as _, bail, ensure};
use calamine::{
    Data, Dimensions, Ods, OdsError, Reader as _, SheetType, SheetVisible, Sheets, Xls, XlsError, Xlsx,
    XlsxError,
};

/// Maximum size of the values of a workbook, and of its sheet as CSV, in octets.
///
/// Past the limit: a workbook with more text is refused. A process with the limits of a
/// [document](docs/reference/rare-operations.md#attached-documents-in-the-index) reads it.
const WORKBOOK_TABLE_OCTETS: usize = 32 << 20;

/// Spreadsheets keep 15 digits of a number. They write a longer one with an exponent.
const ROUNDED_FROM: f64 = 1e15;

pub(super) const UNREADABLE: &str =
    "the workbook is damaged or too large, or the file is another office document: save it as CSV UTF-8";

type Workbook<'a> = Sheets<Cursor<&'a [u8]>>;

/// The list in a workbook.
#[derive(Debug)]
pub struct SheetTable {
    /// The sheet as CSV in UTF-8. It begins with a byte order mark, which overrides any other encoding.
    pub csv: Vec<u8>,
    /// Names the sheet if others have values too, and says whether rows are hidden.
    pub warning: Option<String>,
}

/// A visible sheet.
struct Sheet {
    name: String,
    /// The cells that have a value, by row and column. Both count from 0.
    cells: BTreeMap<(u32, u32), String>,
    /// The first row in which a formula has no stored result.
    uncalculated_row: Option<u32>,
}

/// Reads a workbook of Excel or OpenDocument. The library may panic or allocate without limit, so only a
/// separate process may call this for a file from outside.
pub(super) fn read(file: &[u8]) -> anyhow::Result<SheetTable> {
    let mut workbook = open(file)?;
    let names: Vec<String> = workbook
        .sheets_metadata()
        .iter()
        .filter(|sheet| sheet.typ == SheetType::WorkSheet && sheet.visible == SheetVisible::Visible)
        .map(|sheet| sheet.name.clone())
        .collect();
    let mut sheets = Vec::new();
    let mut octets = 0;
    for name in names {
        let mut sheet = Sheet { name, cells: BTreeMap::new(), uncalculated_row: None };
        sheet.fill(&mut workbook, &mut octets).context(UNREADABLE)?;
        let merged = match &mut workbook {
            Sheets::Xlsx(xlsx) => xlsx.merge_cells_by_sheet_name(&sheet.name).context(UNREADABLE)?,
            Sheets::Xls(xls) => xls.merge_cells_by_sheet_name(&sheet.name).context(UNREADABLE)?,
            _ => Vec::new(),
        };
        sheet.repeat_merged(&merged, &mut octets)?;
        if !sheet.cells.is_empty() {
            sheets.push(sheet);
        }
    }
    let sheet = choose(&sheets)?;
    if let Some(row) = sheet.uncalculated_row {
        let row = u64::from(row) + 1;
        bail!(
            "a formula in row {row} has no result: open the workbook in a spreadsheet program, and save it"
        );
    }
    let warning = match (sheets.len() > 1, hides_rows(file)) {
        (false, false) => None,
        (false, true) => Some("the workbook has hidden rows, which are read too".to_owned()),
        (true, false) => Some(format!("only the sheet {:?} is read", sheet.name)),
        (true, true) => Some(format!("only the sheet {:?} is read, with any hidden rows", sheet.name)),
    };
    Ok(SheetTable { csv: sheet.csv()?.into_bytes(), warning })
}

fn open(file: &[u8]) -> anyhow::Result<Workbook<'_>> {
    if let Ok(workbook) = calamine::open_workbook_auto_from_rs(Cursor::new(file)) {
        return Ok(workbook);
    }
    let is_encrypted = matches!(Xlsx::new(Cursor::new(file)), Err(XlsxError::Password))
        || matches!(Xls::new(Cursor::new(file)), Err(XlsError::Password))
        || matches!(Ods::new(Cursor::new(file)), Err(OdsError::Password));
    ensure!(!is_encrypted, "the workbook is encrypted: save it without a password");
    bail!(UNREADABLE)
}

/// Returns whether a sheet of an `.xlsx` or `.ods` file has a row that is hidden, as by a filter.
fn hides_rows(file: &[u8]) -> bool {
    let Ok(mut archive) = zip::ZipArchive::new(Cursor::new(file)) else { return false };
    for index in 0..archive.len() {
        let Ok(part) = archive.by_index(index) else { continue };
        let is_sheet = part.name().starts_with("xl/worksheets/") || part.name() == "content.xml";
        if is_sheet && BufReader::new(part).split(b'<').map_while(Result::ok).any(|tag| is_hidden_row(&tag)) {
            return true;
        }
    }
    false
}

/// Returns whether the XML after a `<` begins a hidden row.
fn is_hidden_row(tag: &[u8]) -> bool {
    const MARKS: [&str; 4] =
        ["hidden=\"1\"", "hidden=\"true\"", "visibility=\"collapse\"", "visibility=\"filter\""];
    let tag = String::from_utf8_lossy(tag);
    let Some((name, attributes)) = tag.split_once(' ') else { return false };
    matches!(name.rsplit(':').next(), Some("row" | "table-row"))
        && MARKS.into_iter().any(|mark| attributes.contains(mark))
}

/// Returns the only sheet with addresses. If none has any, returns the only sheet.
fn choose(sheets: &[Sheet]) -> anyhow::Result<&Sheet> {
    let is_address = |text: &String| text.contains('@') && (!text.contains(' ') || text.ends_with('>'));
    let mut fitting: Vec<&Sheet> =
        sheets.iter().filter(|sheet| sheet.cells.values().any(is_address)).collect();
    if fitting.is_empty() {
        fitting = sheets.iter().collect();
    }
    match fitting[..] {
        [] => bail!("no visible sheet of the workbook has a value"),
        [only] => Ok(only),
        _ => {
            let names: Vec<String> = fitting.iter().map(|sheet| format!("{:?}", sheet.name)).collect();
            bail!("each of the sheets {} could be the list: hide or delete all but one", names.join(", "))
        }
    }
}

impl Sheet {
    /// Reads the cells. `octets` counts the values of all sheets.
    fn fill(&mut self, workbook: &mut Workbook<'_>, octets: &mut usize) -> anyhow::Result<()> {
        // This reader needs no memory for the empty cells between distant values, and shows formulas.
        if let Sheets::Xlsx(xlsx) = workbook {
            let mut reader = xlsx.worksheet_cells_reader(&self.name)?;
            while let Some(cell) = reader.next_cell_with_formula_metadata()? {
                let value = Data::from(cell.value);
                if cell.formula.is_some() && matches!(value, Data::Empty) {
                    self.uncalculated_row = self.uncalculated_row.or(Some(cell.pos.0));
                }
                self.add(cell.pos, &value, octets)?;
            }
            return Ok(());
        }
        let range = workbook.worksheet_range(&self.name)?;
        let (top, left) = range.start().unwrap_or_default();
        for (row, column, value) in range.used_cells() {
            self.add((top + row as u32, left + column as u32), value, octets)?;
        }
        Ok(())
    }

    fn add(&mut self, place: (u32, u32), value: &Data, octets: &mut usize) -> anyhow::Result<()> {
        let text = text(value);
        *octets += text.len();
        ensure!(*octets <= WORKBOOK_TABLE_OCTETS, UNREADABLE);
        if !text.is_empty() {
            self.cells.insert(place, text);
        }
        Ok(())
    }

    /// Repeats the value of a merged cell in each of its rows that has other values.
    fn repeat_merged(&mut self, merged: &[Dimensions], octets: &mut usize) -> anyhow::Result<()> {
        let rows: BTreeSet<u32> = self.cells.keys().map(|(row, _)| *row).collect();
        for area in merged.iter().filter(|area| area.start.0 < area.end.0) {
            let Some(text) = self.cells.get(&area.start).cloned() else { continue };
            for row in rows.range(area.start.0 + 1..=area.end.0) {
                *octets += text.len();
                ensure!(*octets <= WORKBOOK_TABLE_OCTETS, UNREADABLE);
                self.cells.insert((*row, area.start.1), text.clone());
            }
        }
        Ok(())
    }

    /// Writes the columns that have a value. An empty row becomes an empty line.
    fn csv(&self) -> anyhow::Result<String> {
        let rows: BTreeSet<u32> = self.cells.keys().map(|(row, _)| *row).collect();
        let columns: BTreeSet<u32> = self.cells.keys().map(|(_, column)| *column).collect();
        let last_row = rows.last().map_or(0, |row| *row as usize);
        let values_octets: usize = self.cells.values().map(String::len).sum();
        ensure!(last_row + rows.len() * columns.len() + values_octets <= WORKBOOK_TABLE_OCTETS, UNREADABLE);
        let mut csv = String::from('\u{feff}');
        for row in (0..=last_row).map(|row| row as u32) {
            if rows.contains(&row) {
                let value = |column: &u32| self.cells.get(&(row, *column)).map_or("", String::as_str);
                csv.push_str(&columns.iter().map(value).map(quoted).collect::<Vec<_>>().join(","));
            }
            csv.push('\n');
        }
        Ok(csv)
    }
}

/// Returns a value as one line of text that does not depend on the language of the spreadsheet program.
fn text(value: &Data) -> String {
    match value {
        Data::String(text) => {
            let lines = text.split(['\r', '\n']).map(str::trim).filter(|line| !line.is_empty());
            lines.collect::<Vec<_>>().join(if text.contains('@') { "; " } else { " " })
        }
        Data::Float(number) if *number >= ROUNDED_FROM => format!("{number:E}").replace('E', "E+"),
        Data::DateTime(date) if date.is_datetime() => {
            let (year, month, day, hour, minute, second, _) = date.to_ymd_hms_milli();
            let text = format!("{year:04}-{month:02}-{day:02} {hour:02}:{minute:02}:{second:02}");
            text.trim_end_matches(" 00:00:00").to_owned()
        }
        other => other.to_string(),
    }
}

/// Quotes a value that contains one of the characters that separate the values of a table.
fn quoted(text: &str) -> String {
    match text.contains([',', ';', '\t', '|', '"']) {
        true => format!("\"{}\"", text.replace('"', "\"\"")),
        false => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample(name: &str) -> anyhow::Result<SheetTable> {
        let path = format!("{}/tests/workbooks/{name}", env!("CARGO_MANIFEST_DIR"));
        read(&std::fs::read(path).expect("a sample"))
    }

    #[test]
    fn workbooks_of_all_formats_read_alike() {
        let wanted = "\u{feff}\n\nE-Mail,Name,Quota,Active,Expires\n\
            ann@example.test,\"M\u{fc}ller, Ann\",5000000000,true,2999-01-31\n\n\
            bob@example.test,Bob Lee,2500000,false,\n";
        for name in ["users.xlsx", "users.xls", "users.ods"] {
            let SheetTable { csv, warning } = sample(name).expect(name);
            assert_eq!(String::from_utf8_lossy(&csv), wanted, "{name}");
            assert_eq!(warning.as_deref(), Some("only the sheet \"Users\" is read"), "{name}");
        }
    }

    #[test]
    fn merged_cells_count_in_each_row() {
        let csv = sample("merged.xlsx").expect("readable").csv;
        assert!(csv.ends_with(b"a@example.test,yes\nb@example.test,yes\n"));
    }

    #[test]
    fn hidden_rows_are_read_with_a_warning() {
        let SheetTable { csv, warning } = sample("filtered.xlsx").expect("readable");
        assert!(
            csv.ends_with(b"b@example.test,left\n") && warning.expect("a warning").contains("hidden rows")
        );
        assert!(is_hidden_row(b"table:table-row table:visibility=\"filter\">"));
        assert!(!is_hidden_row(b"col min=\"1\" hidden=\"1\"/>"));
    }

    #[test]
    fn distant_cells_cost_only_empty_lines() {
        let csv = sample("sparse.xlsx").expect("readable").csv;
        assert!(csv.len() < 2 << 20 && csv.ends_with(b"\n,far\n"));
    }

    #[test]
    fn unusable_workbooks_name_their_cause() {
        for (name, wanted) in [
            ("encrypted.xlsx", "is encrypted"),
            ("uncalculated.xlsx", "formula in row 2"),
            ("two_lists.xlsx", "sheets \"Sales\", \"Support\" could"),
            ("repeated.xlsx", "too large"),
        ] {
            let error = sample(name).expect_err(name).to_string();
            assert!(error.contains(wanted), "{name}: {error}");
        }
    }

    #[test]
    fn long_numbers_show_that_they_are_rounded() {
        assert_eq!([text(&Data::Float(1.5e17)), text(&Data::Float(2.5))], ["1.5E+17", "2.5"]);
    }
}
