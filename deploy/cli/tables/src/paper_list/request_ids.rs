//! Gives the lines of a list their request ids, and the ids that earlier releases gave them.
//!
//! Those releases derived an id from the spelling of a line: with the first product if `--product` named it, with the ID in the
//! case in which it was typed, and without the columns that they did not read. Such a sale is found by its former id.

use std::collections::HashMap;

use quorate_client::{ListLine, PaperSale, Proxy, SaleLine, SaleRequest};
use quorate_proto::{ids::RequestId, national_id};
use zeroize::Zeroizing;

use super::{Entry, Line, ListContext};
use crate::table::{Fault, Findings};

/// One line for each entry. A line has the same request id whether its sheet is read alone or with others, so one that an earlier
/// sheet has as well is a bad line.
pub(super) fn assign(
    entries: &[Entry],
    context: &ListContext,
    findings: &mut Findings,
) -> Vec<Line> {
    let sheets = findings.sheets.clone();
    let offset = |entry: &Entry| sheets.find(entry.line).map(|(_, line)| entry.line - line);
    let by_sheet = entries.chunk_by(|one, next| offset(one) == offset(next));
    let mut lines: Vec<_> = by_sheet.flat_map(|it| of_sheet(it, context)).collect();
    let mut first_lines = HashMap::new();
    lines.retain(|line| {
        let first = *first_lines.entry(line.sale.request_id).or_insert(line.number);
        if first != line.number {
            let first = sheets.line(first);
            let why = format!("it is the same as {first}, and counts once. If both were sold, move it to that sheet");
            findings.add_bad(line.number, Fault::new("", why));
        }
        first == line.number
    });
    for line in &mut lines {
        line.former_ids.retain(|id| !first_lines.contains_key(id));
    }
    lines
}

fn of_sheet(entries: &[Entry], context: &ListContext) -> Vec<Line> {
    let mut numbering = Numbering {
        context,
        seen: HashMap::new(),
    };
    let lines = entries.iter().map(|entry| numbering.line(entry));
    let mut lines: Vec<_> = lines.collect();
    // Afterwards, so that no former id is the request id of another line.
    for (line, entry) in lines.iter_mut().zip(entries) {
        numbering.add_former_ids(line, entry);
    }
    lines
}

/// Counts equal lines: they can be several sales.
struct Numbering<'a> {
    context: &'a ListContext<'a>,
    /// The number of the first line and the count, by the request id of that line.
    seen: HashMap<RequestId, (u64, u64)>,
}

impl Numbering<'_> {
    fn line(&mut self, entry: &Entry) -> Line {
        let context = self.context;
        let number = national_id::normalize(&entry.number);
        let (request_id, first) = self.next_id(&self.content(entry, &number), entry);
        let citizen = entry.citizen.clone();
        let proxy = entry.proxy_ground.map(|ground| Proxy {
            ground,
            buyer: None,
        });
        let sale = SaleRequest {
            product: Some(entry.product),
            proxy,
            ..SaleRequest::new(citizen, context.program, entry.exact.whole_up())
        };
        Line {
            number: entry.line,
            visit: entry.line,
            left_out_of_visit: None,
            sale: PaperSale {
                request_id,
                sequence: 0,
                sold_at_ms: entry.sold_at_ms,
                answered_at_ms: None,
                sale,
            },
            exact: (context.summary.takes_lines())
                .then(|| SaleLine::new(Some(entry.product), entry.exact)),
            exception: entry.exception,
            repeats: Some(first).filter(|first| *first != entry.line),
            former_ids: Vec::new(),
            sale_has_changed: false,
        }
    }

    fn add_former_ids(&mut self, line: &mut Line, entry: &Entry) {
        let number = national_id::normalize(&entry.number);
        let current = self.content(entry, &number);
        if self.context.summary.takes_lines() {
            let (product, proxy_ground) = entry.formerly;
            if (product, proxy_ground) != (entry.product, entry.proxy_ground) {
                let former = ListLine {
                    product: Some(product).filter(|it| *it != self.context.first_product()),
                    proxy_ground,
                    ..current
                };
                line.former_ids.push(self.next_id(&former, entry).0);
                line.sale_has_changed = true;
            }
            return;
        }
        let typed = Zeroizing::new(entry.typed.replace('-', ""));
        // They refused any other spelling.
        let differs_by_case = typed.eq_ignore_ascii_case(&number);
        let former = ListLine {
            product: self.context.product,
            number: if differs_by_case { &typed } else { &number },
            proxy_ground: entry.proxy_ground.filter(|_| entry.ground_was_read),
            ..current
        };
        let is_changed = |other: &ListLine<'_>| {
            (other.product, other.number, other.proxy_ground)
                != (current.product, current.number, current.proxy_ground)
        };
        line.sale_has_changed = entry.product != self.context.default_product()
            || entry.proxy_ground != former.proxy_ground;
        let first = self.context.first_product();
        // The earlier upload may have named the first product, or not.
        let other_options = (self.context.default_product() == first).then(|| ListLine {
            product: former.product.xor(Some(first)),
            ..former
        });
        for content in [former]
            .iter()
            .chain(&other_options)
            .filter(|it| is_changed(it))
        {
            line.former_ids.push(self.next_id(content, entry).0);
        }
    }

    fn content<'a>(&self, entry: &Entry, number: &'a str) -> ListLine<'a> {
        ListLine {
            site: self.context.site,
            program: self.context.program,
            product: Some(entry.product).filter(|it| *it != self.context.first_product()),
            sold_at_ms: entry.sold_at_ms,
            number,
            quantity: entry.exact.whole_up(),
            proxy_ground: entry.proxy_ground,
        }
    }

    /// The next request id for this content, and the number of the first line that has it.
    fn next_id(&mut self, content: &ListLine<'_>, entry: &Entry) -> (RequestId, u64) {
        let key = self.context.key;
        let id = |nth| key.extended_line_request_id(content, entry.exact, entry.exception, nth);
        let first_id = id(1);
        let (first_line, count) = self.seen.entry(first_id).or_insert((entry.line, 0));
        *count += 1;
        match *count {
            1 => (first_id, *first_line),
            nth => (id(nth), *first_line),
        }
    }
}
