//! Limits at which the readers stop, so that a small file cannot cause much work.

/// How much a file may contain.
#[derive(Debug, Clone, Copy)]
pub struct Limits {
    /// Most accounts or aliases. Lines with the same alias count separately, and invalid lines count too.
    pub entries: usize,
    /// Most columns of a table.
    pub columns: usize,
    /// Most rows times columns of a table. A cell takes time even if its row omits it.
    pub cells: usize,
}

/// The error for a file that exceeds one of its [`Limits`].
#[derive(Debug, Clone, Copy, thiserror::Error)]
pub enum Exceeded {
    /// [`Limits::entries`].
    #[error("has more than {0} entries")]
    Entries(usize),
    /// [`Limits::columns`].
    #[error("has more than {0} columns")]
    Columns(usize),
    /// [`Limits::cells`].
    #[error("has more than {0} cells")]
    Cells(usize),
}

impl Limits {
    /// For the command line, which reads files in a process of its own.
    pub const NONE: Self = Self { entries: usize::MAX, columns: usize::MAX, cells: usize::MAX };

    /// Fails if `count` entries are too many.
    pub fn check_entries(self, count: usize) -> Result<(), Exceeded> {
        match count > self.entries {
            true => Err(Exceeded::Entries(self.entries)),
            false => Ok(()),
        }
    }

    /// Returns how many entries a reader needs at most to detect that there are too many.
    pub fn entries_to_read(self) -> usize {
        self.entries.saturating_add(1)
    }

    /// Fails if a table of this size is too large.
    pub(super) fn check_table(self, columns: usize, rows: usize) -> Result<(), Exceeded> {
        if columns > self.columns {
            return Err(Exceeded::Columns(self.columns));
        }
        match columns.saturating_mul(rows) > self.cells {
            true => Err(Exceeded::Cells(self.cells)),
            false => Ok(()),
        }
    }
}
