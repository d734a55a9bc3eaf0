//! A pass over all rows that settles the dialect, before any row is used. Its memory does not grow with the table.

use std::ops::ControlFlow;

use super::{
    Dialect,
    columns::Columns,
    date_cells::Conversion,
    days::Days,
    evidence::Place,
    numbers::Numbers,
    suspects::{self, Suspect},
    translator::Translator,
};
use crate::{
    dates::Written,
    table::{
        Calendar, Findings, Grid, Separator, TableError, View,
        glossary::Kind,
        header::Header,
        names::{self, Names, folded},
        row,
    },
};

/// What the rows of a file show. Several sheets can be added: they share one dialect.
#[derive(Default)]
pub(in crate::table) struct Survey {
    dialect: Dialect,
    days: Days,
    conversion: Conversion,
    columns: Columns,
    numbers: Numbers,
    suspects: Vec<Suspect>,
    /// Whether a date has a time after it, so that no column of times is needed.
    has_times: bool,
}

impl Survey {
    /// Reads the rows below a header, up to `rows_max`, unless none of them could change the dialect.
    pub(in crate::table) fn add(
        &mut self,
        grid: &mut dyn Grid,
        (index, view): (usize, &View),
        header: &Header,
        names: &Names<'_>,
        rows_max: usize,
    ) -> Result<(), TableError> {
        self.dialect.columns.extend(header.renamed());
        self.columns.add(header);
        (self.dialect.encoding, self.dialect.separator) = view.text.unzip();
        self.dialect.separator.take_if(|_| header.width() == 1);
        let mut used: Vec<_> = header.read_by(names.setting).collect();
        used.retain(|column| {
            column.kind.is_day() || matches!(column.kind, Kind::Count | Kind::Amount)
        });
        for column in used.iter().filter(|column| column.kind.is_day()) {
            let title = folded(&header.cells[column.place]);
            let (line, column) = (header.line, column.name);
            let format = names::remark(&title).and_then(names::date_order);
            self.days.add_format(format, Place { line, column });
        }
        let mut suspects = suspects::suspects(header, names);
        if used.is_empty() && suspects.is_empty() {
            return Ok(());
        }
        let (mut rows, calendar) = (0, names.options.and_then(|options| options.calendar));
        grid.scan(index, Some(header), &mut |line, cells, kinds| {
            rows += usize::from(line > header.line);
            // Titles and totals have dates and numbers too, and the cells of a shifted row are in other columns.
            if let Ok(cells) = cells
                && line > header.line
                && !header.is_exceeded_by(cells)
                && !row::is_total(cells)
                && (suspects.is_empty() || !header.is_repeated_by(cells))
            {
                for used in &used {
                    let cell = cells.get(used.place).map_or("", String::as_str);
                    let place = Place {
                        line,
                        column: used.name,
                    };
                    if !used.kind.is_day() {
                        self.numbers.add(cell, view.text.is_none(), place);
                    } else if let Ok(written) = Written::parse(cell, names.setting.today) {
                        self.days
                            .add((cell, &written), used.kind, place, names.setting, calendar);
                        self.has_times |=
                            written.time.is_some_and(|time| time != Default::default());
                        self.conversion.add(&written, kinds.get(used.place), place);
                    }
                }
                suspects
                    .iter_mut()
                    .for_each(|suspect| suspect.add(cells, names));
            }
            if rows > rows_max {
                return ControlFlow::Break(());
            }
            ControlFlow::Continue(())
        })?;
        self.suspects.append(&mut suspects);
        Ok(())
    }

    /// Puts the dialect into the findings, and returns what applies it.
    ///
    /// # Errors
    /// [`TableError::Unclear`] with every question that remains.
    pub(in crate::table) fn conclude<'a>(
        mut self,
        names: &'a Names<'a>,
        findings: &mut Findings,
    ) -> Result<Translator<'a>, TableError> {
        let (setting, options) = (names.setting, &names.options.cloned().unwrap_or_default());
        self.suspects
            .retain(|suspect| suspect.kind != Kind::Time || !self.has_times);
        let mut questions = suspects::questions(&self.suspects);
        if questions.is_empty() {
            questions.extend(self.columns.question(names));
        }
        questions.extend(self.conversion.question(options.date_cells));
        let has_semicolons = self.dialect.separator == Some(Separator(';'));
        let mut ask = |question| questions.push(question);
        let mark = self
            .numbers
            .mark(options.decimal_mark, has_semicolons, setting);
        let mark = mark.map_err(&mut ask).unwrap_or_default();
        let orders = self.days.orders(setting, options);
        let orders = orders.map_err(&mut ask).unwrap_or_default();
        let order = orders.first().copied();
        let calendar = self.days.calendar(order, setting, options);
        let calendar = calendar.map_err(&mut ask).unwrap_or_default();
        if !questions.is_empty() {
            let texts = questions
                .iter()
                .map(|question| question.text(names.options.is_some()));
            return Err(TableError::Unclear(
                texts.collect::<Vec<_>>().join("; and "),
            ));
        }
        self.days.note(calendar, findings);
        self.conversion.note(options.date_cells, findings);
        let has_dates = self.days.has_dates;
        findings.dialect = Dialect {
            decimal_mark: mark,
            date_order: order.filter(|_| has_dates && orders.len() == 1),
            calendar: has_dates.then(|| calendar.unwrap_or(Calendar::Gregorian)),
            header: Some(self.columns.conclude(names, &self.suspects, findings)),
            ..self.dialect
        };
        Ok(Translator {
            names,
            is_workbook: findings.dialect.encoding.is_none(),
            mark,
            order,
            calendar,
        })
    }
}
