//! Names the releases for messages, and refuses data that only a later release can read.

use std::path::Path;

use sterna_storage_types::{Error, Result};

use super::checked_file;
use super::data_format::DataFormat;

/// Version of this program.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The releases that have raised the data format. Those before 1.0 all report the version 0.1.0, so only the
/// format tells them apart.
const RELEASES: &[(DataFormat, &str)] = &[
    (DataFormat::FIRST, "Sterna 0.1"),
    (DataFormat::LEGAL_HOLD, "Sterna 0.2"),
    (DataFormat::LOGIN_NETWORKS, "Sterna 0.3"),
    (DataFormat::BRANDS, "Sterna 1.0"),
    (DataFormat::DAILY_TOOLS, "Sterna 1.1"),
];

/// Names the first release whose highest data format is `format`.
pub fn of_format(format: DataFormat) -> &'static str {
    match RELEASES.iter().find(|(known, _)| *known == format) {
        Some((_, name)) => name,
        None if format > DataFormat::CURRENT => "a later release",
        None => "a development build",
    }
}

/// Fails with `Invalid` if this program cannot read `format`. `what` names the data, and `writer` is the version
/// that wrote it, if that is known.
pub fn check_readable(what: &str, format: DataFormat, writer: Option<&str>) -> Result<()> {
    if format <= DataFormat::CURRENT {
        return Ok(());
    }
    let writer = writer.map_or_else(|| of_format(format).to_owned(), |version| format!("Sterna {version}"));
    let (format, own) = (format.octet(), DataFormat::CURRENT.octet());
    let text = format!(
        "{what} has data format {format} of {writer}, but this is Sterna {VERSION}, which reads formats up to {own}: \
         install the release that wrote it"
    );
    Err(Error::Invalid(text.into()))
}

/// Name of the file in which a single server's store has its format's octet, then the version of the program.
pub(crate) const FORMAT_FILE: &str = "format";

/// Returns the format of the store in `folder`, if that states one. Fails like [`check_readable`].
pub(crate) fn check_format_file(folder: &Path) -> Result<Option<DataFormat>> {
    let path = folder.join(FORMAT_FILE);
    let Some(stored) = checked_file::read(&path)? else { return Ok(None) };
    let format = DataFormat::stated(stored.first());
    let writer = stored.get(1..).map(String::from_utf8_lossy);
    check_readable(&path.display().to_string(), format, writer.as_deref()).map(|()| Some(format))
}

/// Checks that another node, which runs `release` and reads formats up to `highest`, can read the data of a
/// cluster that writes the format `common`. The error names both releases.
pub fn check_node(release: &str, highest: DataFormat, common: DataFormat) -> Result<(), String> {
    if highest >= common {
        return Ok(());
    }
    let (needed, highest, common) = (of_format(common), highest.octet(), common.octet());
    Err(format!(
        "it runs {release}, which reads data formats up to {highest}; this node runs Sterna {VERSION}, and the \
         cluster has format {common}: install {needed} or later there"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_name_their_releases() {
        let names = [1, 5, 10, 16, 20, 7, u8::MAX].map(|octet| of_format(DataFormat::stated(Some(&octet))));
        assert_eq!(names[..5], ["Sterna 0.1", "Sterna 0.2", "Sterna 0.3", "Sterna 1.0", "Sterna 1.1"]);
        assert_eq!(names[5..], ["a development build", "a later release"]);
    }

    #[test]
    fn later_format_is_refused_with_both_releases() {
        assert!(check_readable("the backup", DataFormat::CURRENT, None).is_ok());
        let later = DataFormat::stated(Some(&u8::MAX));
        let told = check_readable("the folder", later, Some("9.1.0")).expect_err("too new").to_string();
        let expected =
            format!("the folder has data format 255 of Sterna 9.1.0, but this is Sterna {VERSION}");
        assert!(told.contains(&expected), "{told}");
    }
}
