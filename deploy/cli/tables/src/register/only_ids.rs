//! The IDs of a table of holders, without their other columns.

use std::ops::ControlFlow;

use quorate_client::NationalId;
use quorate_proto::v1::CitizenId;

use super::{COLUMNS, ID, RegisterContext};
use crate::{
    ids::Ids,
    limits::REGISTER_BYTES_MAX,
    table::{self, Findings, Layout, Row, Source, TableError},
};

/// Passes the line and the ID of each row with a valid ID to `take`, until that breaks. The table may be a register, or have only the
/// column `id`.
///
/// # Errors
/// See [`TableError`]. Rows may have been passed on before.
pub fn read_ids<'a>(
    source: impl Into<Source<'a>>,
    context: &RegisterContext,
    take: impl FnMut(u64, CitizenId) -> ControlFlow<()>,
) -> Result<Findings, TableError> {
    let layout = Layout {
        name: "holders of cards",
        columns: &COLUMNS[0][0],
        bytes_max: REGISTER_BYTES_MAX,
        rows_max: usize::MAX,
    };
    read_column(source.into(), &layout, context, take)
}

pub(super) fn read_column(
    source: Source<'_>,
    layout: &Layout,
    context: &RegisterContext,
    mut take: impl FnMut(u64, CitizenId) -> ControlFlow<()>,
) -> Result<Findings, TableError> {
    let (mut ids, is_wanted) = (Ids::of_register(context), std::cell::Cell::new(true));
    let read_row = |row: &mut Row<'_>| {
        let number = ids.read(row.text(ID)).map_err(|why| row.fault(ID, why))?;
        ids.count(row, ID, &number);
        let id = NationalId::new(context.scheme, number.as_str()).to_message();
        is_wanted.set(take(row.line, id).is_continue());
        Ok(())
    };
    let mut setting = crate::settings::of_register(context);
    setting.only_column = Some(ID);
    let source = source.within(setting);
    let mut findings = table::read_while(source, layout, || is_wanted.get(), read_row)?;
    findings.note_open_end();
    ids.conclude(&mut findings);
    Ok(findings)
}
