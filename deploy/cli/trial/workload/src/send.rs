//! Makes the call of a [`Request`] with the client library, as a terminal or as an operator.

use std::time::Duration;

use quorate_client::{
    AdminClient, Operator, Order, PaperSale, RecordedSale, RequestId, SaleLine, SaleRequest,
    SealingKey, SignedSlip, Terminal,
};
use quorate_proto::{
    admin::{
        BlockCardsRequest, CorrectRegisterRowRequest, CorrectSaleRequest, FileRow, GrantRequest,
        RowValues, SetHoldRequest, SettleSaleRequest,
    },
    time::timestamp,
};

use crate::{
    EnrolError, Holders, ImportNumbers, Request,
    history::{self, Call, Line, Outcome, Reply, Row, answers},
    holders::local_date,
    imports::{File, Importer, REASON},
};

/// Everything that a call needs.
pub struct Sender<'a> {
    /// They must be enrolled.
    pub holders: &'a Holders,
    /// At the site of the request; any terminal for an operator's request.
    pub terminal: &'a Terminal,
    /// For the requests without a site.
    pub operator: &'a Operator,
    /// Shared by all senders of a run.
    pub imports: &'a ImportNumbers,
    /// The key to which slips are sealed.
    pub sealing_key: &'a SealingKey,
    /// For one call, retries included.
    pub time_limit: Duration,
}

impl Sender<'_> {
    /// Makes one attempt at a [call](crate::Requests::next). Its requests share the reply.
    ///
    /// # Panics
    /// The request was not drawn from the [menu of these holders](crate::Menu::of).
    pub async fn send(&self, requests: &[Request]) -> Reply {
        let asked = &requests[0];
        let Self {
            terminal,
            time_limit,
            ..
        } = *self;
        let (holder, program) = (asked.holder, self.holders.program().id());
        let read = self.holders.answers();
        let sold = |request_id| RecordedSale {
            citizen: self.holders.id(holder),
            program,
            request_id,
        };
        match &asked.call {
            Call::Check(order) => read.checked(
                order,
                &terminal
                    .check_order(&self.order(holder, order), time_limit)
                    .await,
            ),
            Call::Sell { request, order } => {
                let sent = self.order(holder, order);
                read.recorded(
                    order,
                    &terminal.record_order(*request, &sent, time_limit).await,
                )
            }
            Call::Slip {
                request,
                order,
                sold_ms,
            } => {
                self.hand_in(*request, self.order(holder, order), *sold_ms)
                    .await
            }
            Call::Settle {
                request,
                sale,
                lines,
            } => {
                let (sale, lines) = (sold(*sale), sale_lines(lines));
                match asked.site {
                    Some(_) => answers::settled(
                        &terminal.settle(*request, &sale, &lines, time_limit).await,
                    ),
                    None => self.settle_as_operator(*request, &sale, &lines).await,
                }
            }
            Call::Void { request, sale } => match asked.site {
                Some(_) => read.voided(&terminal.void(*request, &sold(*sale), time_limit).await),
                None => self.correct(*request, &sold(*sale)).await,
            },
            Call::Import { .. } | Call::Undo { .. } => {
                // An import waits for as long as its gateway is busy, and any failure can leave a part of it done.
                match terminal
                    .env()
                    .timeout(time_limit, self.import_or_undo(requests))
                    .await
                {
                    Ok(Ok(reply)) => reply,
                    Ok(Err(error)) => Reply::unknown(error),
                    Err(_elapsed) => Reply::unknown(format!("not finished after {time_limit:?}")),
                }
            }
            Call::Correct {
                row, decided_ms, ..
            } => self.correct_row(holder, row, *decided_ms).await,
            Call::Hold {
                is_held,
                decided_ms,
                ..
            } => self.set_hold(holder, *is_held, *decided_ms).await,
            Call::Grant { request, lines } => self.grant(*request, holder, lines).await,
            Call::Block { below_serial, .. } => self.replace_card(holder, *below_serial).await,
            Call::List => read.listed(
                &terminal
                    .list(&self.holders.id(holder), program, time_limit)
                    .await,
            ),
        }
    }

    fn order(&self, holder: u64, asked: &history::Order) -> Order {
        let shown = match asked.card {
            Some(_) => {
                self.holders
                    .card(holder, asked.card)
                    .expect("the card was issued")
                    .1
            }
            None => self.holders.id(holder),
        };
        let program = self.holders.program();
        if !program.takes_lines() {
            let units = u32::try_from(asked.lines[0].1.0 / history::Decimal::ONE.0);
            return SaleRequest::new(
                shown,
                program.id(),
                units.expect("a quantity of the program"),
            )
            .into();
        }
        let mut order = Order::new(shown, program.id(), sale_lines(&asked.lines));
        order.or_less = asked.or_less;
        order.exception = asked
            .exception
            .as_ref()
            .map(|it| it.parse().expect("a ground of the program"));
        order
    }

    /// Each attempt signs the slip anew; it stays the same sale.
    async fn hand_in(&self, request_id: RequestId, order: Order, sold_at_ms: i64) -> Reply {
        let paper = PaperSale {
            request_id,
            sequence: 1,
            sold_at_ms,
            answered_at_ms: None,
            sale: order.sale,
        };
        let (by, env) = (self.terminal.identity(), self.terminal.env());
        let slips = match SignedSlip::write_lines(
            &paper,
            &order.lines,
            order.exception,
            by,
            self.sealing_key,
            env,
        ) {
            Ok(slip) => [slip],
            Err(error) => return Reply::not_done(error),
        };
        let mut answer = None;
        let answered = |_, received| answer = Some(received);
        let ended = self
            .terminal
            .hand_in(&slips, self.time_limit, answered)
            .await;
        self.holders.answers().handed_in(answer, ended)
    }

    async fn settle_as_operator(
        &self,
        id: RequestId,
        sale: &RecordedSale,
        lines: &[SaleLine],
    ) -> Reply {
        let request = SettleSaleRequest {
            request_id: id.to_string(),
            citizen: Some(sale.citizen.to_message()),
            program: sale.program.to_string(),
            sale_request_id: sale.request_id.to_string(),
            lines: SaleLine::to_messages(lines),
            reason: REASON.to_owned(),
            case_number: REASON.to_owned(),
        };
        let answer = self
            .operator
            .write(id, request, AdminClient::settle_sale, self.time_limit);
        answers::settled(&answer.await.map(|it| it.result.unwrap_or_default()))
    }

    async fn correct(&self, id: RequestId, sale: &RecordedSale) -> Reply {
        let request = CorrectSaleRequest {
            request_id: id.to_string(),
            citizen: Some(sale.citizen.to_message()),
            program: sale.program.to_string(),
            sale_request_id: sale.request_id.to_string(),
            reason: REASON.to_owned(),
            case_number: REASON.to_owned(),
        };
        let answer = self
            .operator
            .write(id, request, AdminClient::correct_sale, self.time_limit);
        self.holders
            .answers()
            .voided(&answer.await.map(|it| it.result.unwrap_or_default()))
    }

    async fn grant(&self, id: RequestId, holder: u64, lines: &[Line]) -> Reply {
        let request = GrantRequest {
            request_id: id.to_string(),
            citizen: Some(self.holders.id(holder).to_message()),
            program: self.holders.program().id().to_string(),
            lines: SaleLine::to_messages(&sale_lines(lines)),
            reason: REASON.to_owned(),
            case_number: REASON.to_owned(),
        };
        let answer = self
            .operator
            .write(id, request, AdminClient::grant, self.time_limit);
        answers::granted(&answer.await)
    }

    async fn import_or_undo(&self, requests: &[Request]) -> Result<Reply, EnrolError> {
        let importer = Importer {
            operator: self.operator,
            program: self.holders.program().id(),
            time_limit: self.time_limit,
        };
        if let Call::Undo { import, .. } = requests[0].call {
            return importer.undo(import, self.imports).await;
        }
        let import = requests[0].call.request().expect("an import has an id");
        importer
            .attempt(import, self.file(requests), self.imports)
            .await?;
        Ok(answers::only(Outcome::Done))
    }

    fn file(&self, requests: &[Request]) -> File {
        let (_, dated_ms) = requests[0].imported().expect("a row of a file");
        let row = |(request, line): (&Request, u64)| FileRow {
            line,
            citizen: Some(self.holders.id(request.holder).to_message()),
            values: request.imported().map(|(row, _)| values(row)),
            additions: None,
        };
        File {
            dated: local_date(self.holders.program(), dated_ms).to_string(),
            rows: requests.iter().zip(1..).map(row).collect(),
        }
    }

    async fn correct_row(&self, holder: u64, row: &Row, decided_ms: i64) -> Reply {
        let request = CorrectRegisterRowRequest {
            citizen: Some(self.holders.id(holder).to_message()),
            program: self.holders.program().id().to_string(),
            values: Some(values(row)),
            reason: REASON.to_owned(),
            decided_at: Some(timestamp(decided_ms)),
            additions: None,
        };
        let answer =
            self.operator
                .change(request, AdminClient::correct_register_row, self.time_limit);
        answers::changed(&answer.await)
    }

    async fn set_hold(&self, holder: u64, is_held: bool, decided_ms: i64) -> Reply {
        let request = SetHoldRequest {
            citizen: Some(self.holders.id(holder).to_message()),
            program: self.holders.program().id().to_string(),
            is_held,
            reason: REASON.to_owned(),
            decided_at: Some(timestamp(decided_ms)),
        };
        let answer = self
            .operator
            .change(request, AdminClient::set_hold, self.time_limit);
        answers::changed(&answer.await)
    }

    /// Blocks the holder's cards, and issues a new one. Without that, the outcome counts as unknown, so that both are repeated.
    async fn replace_card(&self, holder: u64, below_serial: u32) -> Reply {
        let Self {
            holders,
            operator,
            time_limit,
            ..
        } = *self;
        let request = BlockCardsRequest {
            citizen: Some(holders.id(holder).to_message()),
            program: holders.program().id().to_string(),
            below_serial,
            reason: REASON.to_owned(),
        };
        let blocked = operator
            .change(request, AdminClient::block_cards, time_limit)
            .await;
        if blocked.is_ok()
            && let Err(error) = holders
                .issue_cards(holder..holder + 1, operator, time_limit)
                .await
        {
            return Reply::unknown(error);
        }
        answers::changed(&blocked)
    }
}

/// An omitted value would keep the stored one, so those that the row lacks are empty.
fn values(row: &Row) -> RowValues {
    RowValues {
        class: row.class.clone(),
        members: Some(row.members.into()),
        until: Some(row.until.map(|it| it.to_string()).unwrap_or_default()),
        then: Some(row.then.clone().unwrap_or_default()),
        ..RowValues::default()
    }
}

fn sale_lines(lines: &[Line]) -> Vec<SaleLine> {
    let line = |(product, quantity): &Line| {
        SaleLine::parse(product, &quantity.to_string()).expect("a line of the program")
    };
    lines.iter().map(line).collect()
}
