//! A pass over all rows that settles the dialect, before any row is used. Its memory does not grow with the table.

use std::ops::ControlFlow;

use super::{
    Dialect, Translator,
    columns::Columns,
    date_cells::Conversion,
    days::Days,
    numbers::{Number, Numbers},
    question::{self, Place, Question},
    suspects::{self, Suspect},
};
use crate::{
    dates::Written,
    table::{
        Calendar, Findings, Grid, Separator, TableError, TableOptions, TextEncoding,
        glossary::Kind,
        header::Header,
        names::{self, Names, folded},
        row,
        text::TextForm,
    },
};

const HIJRI_DIFFERS: &str = "Hijri dates are converted by the Umm al-Qura tables, from which a spreadsheet program may differ by a day \
    or two: if it has computed them, save the file as .xlsx";

/// What the rows of a file show. Several sheets can be added: they share one dialect.
pub(in crate::table) struct Survey<'a> {
    names: &'a Names<'a>,
    options: TableOptions,
    /// `None`: it is a workbook.
    text: Option<TextForm>,
    dialect: Dialect,
    days: Days,
    conversion: Conversion,
    columns: Columns,
    numbers: Numbers,
    suspects: Vec<Suspect>,
    /// Whether a date has a time after it, so that no column of times is needed.
    has_times: bool,
    /// The first cell that is used and depends on an unclear code page.
    undecoded: Option<Place>,
}

impl<'a> Survey<'a> {
    pub(in crate::table) fn new(names: &'a Names<'a>) -> Self {
        Self {
            names,
            options: names.options.cloned().unwrap_or_default(),
            text: None,
            dialect: Dialect::default(),
            days: Days::default(),
            conversion: Conversion::default(),
            columns: Columns::default(),
            numbers: Numbers::default(),
            suspects: Vec::new(),
            has_times: false,
            undecoded: None,
        }
    }

    /// Reads the rows below a header, up to `rows_max`, unless none of them could change the dialect.
    pub(in crate::table) fn add(
        &mut self,
        grid: &mut dyn Grid,
        view: usize,
        header: &Header,
        rows_max: usize,
    ) -> Result<(), TableError> {
        let setting = self.names.setting;
        self.text = grid.text_form(view);
        self.dialect.columns.extend(header.renamed());
        self.columns.add(header);
        self.dialect.encoding = self.text.as_ref().map(|it| TextEncoding(it.encoding));
        let separated = self.text.as_ref().filter(|_| header.width() > 1);
        self.dialect.separator = separated.map(|it| Separator(it.separator));
        let is_unclear = self.text.as_ref().is_some_and(|it| !it.unclear.is_empty());
        let mut used = super::used_columns(header, setting);
        used.retain(|it| {
            is_unclear || it.kind.is_day() || matches!(it.kind, Kind::Count | Kind::Amount)
        });
        for it in used.iter().filter(|it| it.kind.is_day()) {
            if let Some(order) =
                names::remark(&folded(&header.cells[it.place])).and_then(names::date_order)
            {
                self.days.add_format(
                    order,
                    Place {
                        line: header.line,
                        column: it.name,
                    },
                );
            }
        }
        let mut suspects = suspects::suspects(header, self.names);
        if used.is_empty() && suspects.is_empty() {
            return Ok(());
        }
        let mut rows = 0;
        grid.scan(view, Some(header), &mut |line, cells, kinds| {
            // Titles and totals have dates and numbers too, and the cells of a shifted row are in other columns.
            let is_shifted =
                |cells: &[String]| cells.iter().skip(header.width()).any(|it| !it.is_empty());
            let cells = cells
                .ok()
                .filter(|it| line > header.line && !is_shifted(it) && !row::is_total(it));
            if let Some(cells) =
                cells.filter(|it| suspects.is_empty() || !header.is_repeated_by(it))
            {
                for it in &used {
                    let cell = cells.get(it.place).filter(|cell| !cell.is_empty());
                    if let Some(cell) = cell {
                        let place = Place {
                            line,
                            column: it.name,
                        };
                        self.add_cell(cell, it.kind, place, is_unclear);
                        if let Some(kind) = kinds.get(it.place).filter(|_| it.kind.is_day()) {
                            self.conversion.add(cell, *kind, place);
                        }
                    }
                }
                suspects.iter_mut().for_each(|it| it.add(cells, self.names));
            }
            rows += usize::from(line > header.line);
            if rows > rows_max {
                return ControlFlow::Break(());
            }
            ControlFlow::Continue(())
        })?;
        self.suspects.append(&mut suspects);
        Ok(())
    }

    fn add_cell(&mut self, cell: &str, kind: Kind, place: Place, is_unclear: bool) {
        if is_unclear && cell.contains(char::REPLACEMENT_CHARACTER) {
            self.undecoded.get_or_insert(place);
        }
        if kind.is_day() {
            let (is_past, setting) = (kind == Kind::PastDay, self.names.setting);
            self.days.add(cell, is_past, place, setting, &self.options);
            let time = || Written::parse(cell, setting.today).ok()?.time;
            self.has_times =
                self.has_times || (is_past && time().is_some_and(|it| it != Default::default()));
        } else if matches!(kind, Kind::Count | Kind::Amount)
            && let Some(number) = Number::parse(cell, self.text.is_none())
        {
            self.numbers.add(&number, place);
        }
    }

    /// Puts the dialect into the findings, and returns what applies it.
    ///
    /// # Errors
    /// [`TableError::Unclear`] with every question that remains.
    pub(in crate::table) fn conclude(
        self,
        findings: &mut Findings,
    ) -> Result<Translator, TableError> {
        let (setting, options) = (self.names.setting, &self.options);
        let suspects = self.suspects.iter();
        let mut questions =
            suspects::questions(suspects.filter(|it| it.kind != Kind::Time || !self.has_times));
        if questions.is_empty() {
            questions.extend(self.columns.question(self.names));
        }
        questions.extend(self.conversion.question(options.date_cells));
        questions.extend(self.encoding_question());
        let has_semicolons = self.dialect.separator == Some(Separator(';'));
        let mark = self
            .numbers
            .mark(options.decimal_mark, has_semicolons, setting);
        let mark = mark.map_err(|it| questions.push(it)).unwrap_or_default();
        let orders = self.days.orders(setting, options);
        let orders = orders.map_err(|it| questions.push(it)).unwrap_or_default();
        let order = orders.first().copied();
        let calendar = self.days.calendar(order, setting, options);
        let calendar = calendar
            .map_err(|it| questions.push(it))
            .unwrap_or_default();
        if !questions.is_empty() {
            return Err(question::refusal(&questions, self.names.options.is_some()));
        }
        self.days.note(findings);
        self.conversion.note(options.date_cells, findings);
        if calendar == Some(Calendar::Hijri) && !self.days.is_empty() {
            findings.note(|| HIJRI_DIFFERS.to_owned());
        }
        if let Some(note) = self.text.as_ref().and_then(TextForm::note) {
            findings.note(|| note);
        }
        let has_dates = !self.days.is_empty();
        findings.dialect = Dialect {
            decimal_mark: mark,
            date_order: order.filter(|_| has_dates && orders.len() == 1),
            calendar: has_dates.then(|| calendar.unwrap_or(Calendar::Gregorian)),
            header: Some(self.columns.conclude(self.names, &self.suspects, findings)),
            ..self.dialect
        };
        Ok(Translator {
            is_workbook: self.text.is_none(),
            has_options: self.names.options.is_some(),
            mark,
            order,
            calendar,
            today: setting.today,
            zone: setting.zone.clone(),
            date_cells: options.date_cells,
            month_cells: options.month_cells,
        })
    }

    /// Where no option can answer it, the rows with such cells are bad rows instead.
    fn encoding_question(&self) -> Option<Question> {
        let place = self.undecoded.filter(|_| self.names.options.is_some())?;
        let pages = self.text.as_ref()?.unclear.iter();
        Some(Question {
            what: format!(
                "{place}: the file is not UTF-8, and has too little text to show its encoding"
            ),
            options: pages
                .map(|it| format!("--encoding {}", TextEncoding(it)))
                .collect(),
            remedy: "name another encoding, or save the file as `CSV UTF-8`".to_owned(),
        })
    }
}
