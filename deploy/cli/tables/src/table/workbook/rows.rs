//! Collects the cells of a sheet, which arrive in reading order, into rows. A merged cell stands in each of its rows.

use std::{cmp::Reverse, collections::BTreeMap, mem, ops::ControlFlow};

use calamine::{Data, Dimensions};

use super::{inspect::Position, value};
use crate::{
    limits::{ROW_BYTES_MAX, ROW_CELLS_MAX},
    table::{CellKind, Visitor, glossary::Kind, header::Header, row::TOO_LONG},
};

pub(super) struct Rows<'a> {
    header: Option<&'a Header>,
    is_1904: bool,
    visit: Visitor<'a>,
    /// From 0.
    row: u32,
    cells: Vec<String>,
    /// One for each of `cells`.
    kinds: Vec<CellKind>,
    bytes: usize,
    /// The merged cells that have not begun yet, the next one last.
    merged: Vec<Dimensions>,
    /// For each column, the last row, the text and the kind of its latest merged cell.
    reaching_down: BTreeMap<usize, (u32, (String, CellKind))>,
}

impl<'a> Rows<'a> {
    /// Of the `merged` cells, only those count that begin below the header, in a column that is used and has no quantities.
    pub(super) fn new(
        header: Option<&'a Header>,
        mut merged: Vec<Dimensions>,
        is_1904: bool,
        visit: Visitor<'a>,
    ) -> Self {
        merged.retain(|Dimensions { start, .. }| {
            let header = header.filter(|header| u64::from(start.0) >= header.line);
            let kind = header.and_then(|header| header.kind(start.1 as usize));
            kind.is_some_and(|kind| kind != Kind::Amount)
        });
        merged.sort_unstable_by_key(|it| Reverse(it.start));
        Self {
            header,
            is_1904,
            visit,
            row: 0,
            cells: Vec::new(),
            kinds: Vec::new(),
            bytes: 0,
            merged,
            reaching_down: BTreeMap::new(),
        }
    }

    /// `format`: the code of the cell's number format.
    pub(super) fn add(
        &mut self,
        (row, column): Position,
        value: &Data,
        format: &str,
    ) -> ControlFlow<()> {
        if row != self.row {
            self.end_row()?;
            self.row = row;
        }
        let column = column as usize;
        let used = self.header.and_then(|header| header.kind(column));
        let (text, kind) = value::typed(value, format, used, self.is_1904);
        if text.is_empty() {
            return ControlFlow::Continue(());
        }
        self.bytes += text.len();
        if column >= ROW_CELLS_MAX {
            self.bytes += ROW_BYTES_MAX;
        }
        if self.bytes <= ROW_BYTES_MAX {
            // A workbook does not store empty cells.
            let width = self.header.map_or(0, Header::width);
            let width = width.max(self.cells.len()).max(column + 1);
            self.cells.resize(width, String::new());
            self.kinds.resize(width, CellKind::Plain);
            (self.cells[column], self.kinds[column]) = (text, kind);
        }
        ControlFlow::Continue(())
    }

    /// Passes the last row on. After a break there is none, because a row is taken before it is visited.
    pub(super) fn finish(mut self) {
        let _last = self.end_row();
    }

    /// A row that has only the lower parts of merged cells is none: a record that is two rows high counts once.
    fn end_row(&mut self) -> ControlFlow<()> {
        let (line, mut cells) = (u64::from(self.row) + 1, mem::take(&mut self.cells));
        let mut kinds = mem::take(&mut self.kinds);
        match mem::take(&mut self.bytes) {
            0 => ControlFlow::Continue(()),
            1..=ROW_BYTES_MAX => {
                self.fill_merged(&mut cells, &mut kinds);
                (self.visit)(line, Ok(&cells), &kinds)
            }
            _ => (self.visit)(line, Err(TOO_LONG), &[]),
        }
    }

    /// Also replaces what a merged cell hides.
    fn fill_merged(&mut self, cells: &mut [String], kinds: &mut [CellKind]) {
        while let Some(Dimensions { start, end }) = self.merged.pop_if(|it| it.start.0 <= self.row)
        {
            let column = start.1 as usize;
            let cell = (start.0 == self.row).then(|| (cells[column].clone(), kinds[column]));
            self.reaching_down
                .insert(column, (end.0, cell.unwrap_or_default()));
        }
        self.reaching_down.retain(|_, (last, _)| *last >= self.row);
        for (column, (_, (text, kind))) in &self.reaching_down {
            cells[*column].clone_from(text);
            kinds[*column] = *kind;
        }
    }
}
