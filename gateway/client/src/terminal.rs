//! A device at a site: it logs in, checks, records, settles, voids, lists, and keeps its site's stock.
//!
//! State owned: the session. Invariant: a request that may have been recorded and has no readable answer ends in
//! [`WriteError::OutcomeUnknown`]. Sending it again with the same id is safe and returns the outcome.

use std::{future::Future, sync::Arc, time::Duration};

use futures_util::{TryFutureExt as _, future::BoxFuture};
use quorate_link::{Env, SealingKey};
use quorate_proto::{
    ids::{DeviceId, ProgramId, RequestId, SiteCode},
    v1,
};
use tonic::{Request, Status, Streaming, transport::Channel};

use crate::{
    connection::Connection,
    deadline::{ATTEMPT_TIME_MIN, Deadline},
    error::{Failed, MalformedAnswer, ReadError, SessionError, WriteError},
    national_id::NationalId,
    order::{Order, SaleLine},
    pages::Pages,
    paper_list_key::PaperListKey,
    pause::{self, Recorded},
    programs::SaleDefaults,
    rpc::{self, RationClient, Rpc, ServiceClient, WriteAnswer},
    sale::{RecordedSale, SaleRequest},
    session::{SessionKeeper, TerminalIdentity, timed},
    trace::add_traceparent,
    turn::Turn,
};

/// A time limit that suits a call at a counter, retries included. It outlasts the election of a leader.
pub const TIME_LIMIT: Duration = Duration::from_secs(5);

/// A device at a site. Cheap to clone; clones share the session.
#[derive(Clone)]
pub struct Terminal {
    connection: Connection,
    sessions: Arc<SessionKeeper>,
    turn: Arc<Turn>,
    defaults: Arc<SaleDefaults>,
}

/// Why a call over a session was not answered.
pub(crate) enum CallError {
    Session(SessionError),
    Failed(Failed),
}

impl Terminal {
    /// A terminal that calls over `connection`. It logs in with its first call.
    #[must_use]
    pub fn new(connection: Connection, identity: TerminalIdentity) -> Self {
        Self {
            connection: connection.for_terminal(),
            sessions: Arc::new(SessionKeeper::new(identity)),
            turn: Arc::default(),
            defaults: Arc::default(),
        }
    }

    /// The same terminal and session, calling over another connection. If the gateways ask one of them to wait, the other
    /// does not.
    #[must_use]
    pub fn over(&self, connection: Connection) -> Self {
        Self {
            connection: connection.for_terminal(),
            turn: Arc::default(),
            ..self.clone()
        }
    }

    pub(crate) fn with_defaults(self, defaults: SaleDefaults) -> Self {
        let defaults = Arc::new(defaults);
        Self { defaults, ..self }
    }

    pub(crate) fn defaults(&self) -> &SaleDefaults {
        &self.defaults
    }

    pub(crate) fn turn(&self) -> &Turn {
        &self.turn
    }

    pub(crate) const fn connection(&self) -> &Connection {
        &self.connection
    }

    pub(crate) fn sessions(&self) -> &Arc<SessionKeeper> {
        &self.sessions
    }

    /// Its clock, randomness and tasks.
    #[must_use]
    pub fn env(&self) -> &Env {
        self.connection.env()
    }

    /// An id for a new sale, void or change of stock. Every attempt at that request has the same one.
    #[must_use]
    pub fn new_request_id(&self) -> RequestId {
        new_request_id(self.env())
    }

    /// The site at which it stands.
    #[must_use]
    pub fn site(&self) -> SiteCode {
        self.identity().site
    }

    /// Its name at that site.
    #[must_use]
    pub fn device(&self) -> DeviceId {
        self.identity().device
    }

    /// Its site, its name, and the key that signs its slips.
    #[must_use]
    pub fn identity(&self) -> &TerminalIdentity {
        self.sessions.identity()
    }

    /// The key to which slips are sealed, from the last login.
    #[must_use]
    pub fn sealing_key(&self) -> Option<SealingKey> {
        self.sessions.last_login().sealing_key.clone()
    }

    /// The key from which all terminals of the site derive the request ids of a paper list, from the last login.
    #[must_use]
    pub fn paper_list_key(&self) -> Option<PaperListKey> {
        self.sessions.last_login().paper_list_key.clone()
    }

    /// The public keys that check the signatures of cards, from the last login.
    #[must_use]
    pub fn card_keys(&self) -> Vec<[u8; 32]> {
        self.sessions.last_login().card_keys.clone()
    }

    /// Whether the last login said that the cluster is a trial, whose sales are not real.
    #[must_use]
    pub fn is_in_trial(&self) -> bool {
        self.sessions.last_login().is_trial
    }

    /// Opens a session, if none is open.
    ///
    /// # Errors
    /// See [`SessionError`].
    pub async fn log_in(&self, time_limit: Duration) -> Result<(), SessionError> {
        let env = self.env();
        if self.sessions.is_fresh(env) {
            return Ok(());
        }
        let deadline = Deadline::after(env, time_limit);
        let turn = self.turn.wait(deadline, env).await;
        let _first_in_line = turn.map_err(Failed::into_session)?;
        let session = self.sessions.session(&self.connection, deadline).await;
        session.inspect_err(|error| self.turn.login_failed(error, env))?;
        Ok(())
    }

    /// Asks whether the order would be granted here and now. Records nothing. The verdict's `lines` and `standings` say what is
    /// left, if the program takes lines.
    ///
    /// # Errors
    /// See [`ReadError`]; a denial is an answer.
    pub fn check_order(
        &self,
        order: &Order,
        time_limit: Duration,
    ) -> BoxFuture<'_, Result<v1::Verdict, ReadError>> {
        let request = order.to_check();
        // Boxed, so that it is compiled once, and optimised whatever the caller's settings are.
        Box::pin(async move {
            let time_left = self.turn.wait_for_customer(time_limit, self.env()).await;
            let time_left = time_left.map_err(Failed::into_read)?;
            let answer = self.read(request, RationClient::check, time_left).await?;
            let verdict = answer.verdict.filter(v1::Verdict::is_decided);
            verdict.ok_or(ReadError::Malformed(MalformedAnswer("no decision")))
        })
    }

    /// [`Terminal::check_order`] for a whole quantity of one product.
    ///
    /// # Errors
    /// See [`ReadError`]; a denial is an answer.
    pub fn check(
        &self,
        sale: &SaleRequest,
        time_limit: Duration,
    ) -> BoxFuture<'_, Result<v1::Verdict, ReadError>> {
        self.check_order(&sale.clone().into(), time_limit)
    }

    /// Decides and records a sale. The caller keeps `request_id` until it knows the outcome. With `or_less`,
    /// hand over no more than the quantity in the verdict's `lines`.
    ///
    /// # Errors
    /// See [`WriteError`]; a denial is an answer. An ID that [is mistyped](NationalId::is_mistyped) is rejected without a call.
    pub fn record_order(
        &self,
        request_id: RequestId,
        order: &Order,
        time_limit: Duration,
    ) -> BoxFuture<'_, Result<v1::RecordResponse, WriteError>> {
        let request = order.to_record(request_id);
        let checked = order.sale.require_check_digits();
        Box::pin(async move {
            checked.map_err(WriteError::Rejected)?;
            let time_left = self.turn.wait_for_customer(time_limit, self.env()).await;
            let time_left = time_left.map_err(|it| it.into_write(request_id))?;
            let Recorded {
                answer,
                pause,
                upload_pause,
            } = self
                .write(request_id, request, pause::record, time_left)
                .await?;
            self.turn.pause_uploads(upload_pause, self.env());
            if let Some(pause) = pause {
                self.turn.pause(pause, self.env());
                self.connection.note_overload();
            }
            Ok(answer)
        })
    }

    /// [`Terminal::record_order`] for a whole quantity of one product.
    ///
    /// # Errors
    /// See [`WriteError`]; a denial is an answer.
    pub fn record(
        &self,
        request_id: RequestId,
        sale: &SaleRequest,
        time_limit: Duration,
    ) -> BoxFuture<'_, Result<v1::RecordResponse, WriteError>> {
        self.record_order(request_id, &sale.clone().into(), time_limit)
    }

    /// Undoes a sale of this site on the day of that sale. The caller keeps `request_id`, which is the void's own,
    /// until it knows the outcome.
    ///
    /// # Errors
    /// See [`WriteError`]; a refusal is an answer.
    pub async fn void(
        &self,
        request_id: RequestId,
        sale: &RecordedSale,
        time_limit: Duration,
    ) -> Result<v1::VoidResponse, WriteError> {
        let request = v1::VoidRequest {
            request_id: request_id.to_string(),
            citizen: Some(sale.citizen.to_message()),
            program: sale.program.to_string(),
            sale_request_id: sale.request_id.to_string(),
            sealed_citizen: None,
        };
        self.write(request_id, request, RationClient::void, time_limit)
            .await
    }

    /// Lowers a sale of this site to what was handed over, once and within 24 hours. `lines` names every product of the sale; a
    /// quantity may be 0. The caller keeps `request_id`, which is the settlement's own, until it knows the outcome.
    ///
    /// ```no_run
    /// # use quorate_client::{TIME_LIMIT, Terminal};
    /// # async fn pump(terminal: Terminal, scanned: &str) -> Result<(), Box<dyn std::error::Error>> {
    /// use quorate_client::{Order, SaleLine};
    ///
    /// let petrol = |litres: &str| SaleLine::parse("petrol", litres).ok_or("not a quantity");
    /// terminal.log_in(TIME_LIMIT).await?;
    /// let program = terminal.program(TIME_LIMIT).await?;
    /// let mut order = Order::new(terminal.id_for(scanned, program), program, vec![petrol("40")?]);
    /// order.or_less = true;
    /// let sale = terminal.new_request_id();
    /// if terminal.record_order(sale, &order, TIME_LIMIT).await?.is_granted() {
    ///     // Pump no more than the line of the verdict.
    ///     let answer = terminal.settle(terminal.new_request_id(), &order.recorded_as(sale), &[petrol("12.345")?], TIME_LIMIT).await?;
    ///     if !answer.settled {
    ///         println!("the settlement was refused: {:?}", answer.refusal());
    ///     }
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// See [`WriteError`]; a refusal is an answer.
    pub async fn settle(
        &self,
        request_id: RequestId,
        sale: &RecordedSale,
        lines: &[SaleLine],
        time_limit: Duration,
    ) -> Result<v1::SettleResponse, WriteError> {
        let request = v1::SettleRequest {
            request_id: request_id.to_string(),
            citizen: Some(sale.citizen.to_message()),
            program: sale.program.to_string(),
            sale_request_id: sale.request_id.to_string(),
            sealed_citizen: None,
            lines: SaleLine::to_messages(lines),
        };
        self.write(request_id, request, RationClient::settle, time_limit)
            .await
    }

    /// Lists what a person bought inside the retention time.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub async fn list(
        &self,
        citizen: &NationalId,
        program: ProgramId,
        time_limit: Duration,
    ) -> Result<v1::ListSalesResponse, ReadError> {
        let request = v1::ListSalesRequest {
            for_paper_list: false,
            citizen: Some(citizen.to_message()),
            program: program.to_string(),
        };
        self.read(request, RationClient::list_sales, time_limit)
            .await
    }

    /// Makes a call that changes nothing.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub async fn read<Client: ServiceClient, Message: Clone + Send + Sync, Answer: Send>(
        &self,
        request: Message,
        method: impl for<'a> Rpc<'a, Client, Message, Answer>,
        time_limit: Duration,
    ) -> Result<Answer, ReadError> {
        let deadline = Deadline::after(self.connection.env(), time_limit);
        self.call(&request, deadline, &mut false, |channel, request| {
            rpc::unary(&method, channel, request)
        })
        .await
        .map_err(CallError::into_read)
    }

    /// The site's statement. Unlike other calls, it also works while the site is suspended or closed.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub async fn statement(
        &self,
        request: v1::GetStatementRequest,
        time_limit: Duration,
    ) -> Result<v1::GetStatementResponse, ReadError> {
        let env = self.connection.env();
        let deadline = Deadline::after(env, time_limit);
        let session = self.sessions.session_for_slips(&self.connection, deadline);
        session.await.map_err(ReadError::Session)?;
        self.read(request, rpc::StockClient::get_statement, deadline.left(env))
            .await
    }

    /// Makes a call that is answered in pages. `time_limit` is for all of them.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub async fn pages<Client: ServiceClient, Message: Clone + Send + Sync, Page: Send>(
        &self,
        request: Message,
        method: impl for<'a> Rpc<'a, Client, Message, Streaming<Page>>,
        time_limit: Duration,
    ) -> Result<Pages<Page, ReadError>, ReadError> {
        let env = self.connection.env();
        let deadline = Deadline::after(env, time_limit);
        let opened = self
            .call(&request, deadline, &mut false, |channel, request| {
                rpc::first_page(&method, channel, request)
            })
            .await
            .map_err(CallError::into_read)?;
        Ok(Pages::new(opened, env.clone(), deadline, Failed::into_read))
    }

    /// Makes a call that writes, such as `StockClient::receive_stock`. `request` has the same `request_id`. The caller
    /// keeps the id until it knows the outcome.
    ///
    /// # Errors
    /// See [`WriteError`].
    pub async fn write<Client: ServiceClient, Message: Clone + Send + Sync, Answer: WriteAnswer>(
        &self,
        request_id: RequestId,
        request: Message,
        method: impl for<'a> Rpc<'a, Client, Message, Answer>,
        time_limit: Duration,
    ) -> Result<Answer, WriteError> {
        let deadline = Deadline::after(self.connection.env(), time_limit);
        let mut maybe_done = false;
        let answer = self
            .call(&request, deadline, &mut maybe_done, |channel, request| {
                rpc::unary(&method, channel, request)
            })
            .await
            .map_err(|error| error.into_write(request_id, maybe_done))?;
        rpc::decided(request_id, answer)
    }

    /// Makes one call when it is this terminal's turn. Sets `maybe_done` if any attempt may have been carried out.
    async fn call<Message: Clone + Sync, T, F, Answer>(
        &self,
        message: &Message,
        deadline: Deadline,
        maybe_done: &mut bool,
        attempt: F,
    ) -> Result<T, CallError>
    where
        F: Fn(Channel, Request<Message>) -> Answer + Send + Sync,
        Answer: Future<Output = Result<T, Status>> + Send,
    {
        let turn = self.turn.wait(deadline, self.connection.env());
        let _first_in_line = turn.await.map_err(CallError::Failed)?;
        // Boxed, so that calls need little memory while they wait.
        Box::pin(self.call_now(message, deadline, maybe_done, attempt)).await
    }

    /// Makes one call over a session. A session that a gateway no longer accepts is replaced once.
    async fn call_now<Message: Clone + Sync, T, F, Answer>(
        &self,
        message: &Message,
        deadline: Deadline,
        maybe_done: &mut bool,
        attempt: F,
    ) -> Result<T, CallError>
    where
        F: Fn(Channel, Request<Message>) -> Answer + Send + Sync,
        Answer: Future<Output = Result<T, Status>> + Send,
    {
        let env = self.connection.env();
        let mut replaced = false;
        loop {
            let session = self
                .sessions
                .session(&self.connection, deadline)
                .await
                .inspect_err(|error| self.turn.login_failed(error, env))
                .map_err(CallError::Session)?;
            let attempt = |channel, left| {
                let mut request = timed(message.clone(), left);
                session.authorize(&mut request);
                add_traceparent(&mut request);
                attempt(channel, request)
                    .inspect_err(|status| self.turn.attempt_failed(status, env))
            };
            let answer = self.connection.call(deadline, attempt).await;
            let failed = match answer {
                Ok(answer) => {
                    self.turn.answered(env);
                    return Ok(answer);
                }
                Err(failed) => failed,
            };
            let no_answer = failed.last.reason.is_none() && failed.maybe_done;
            match no_answer && deadline.left(env) < ATTEMPT_TIME_MIN {
                true => self.turn.unanswered(env),
                false => self.turn.answered(env),
            }
            *maybe_done |= failed.maybe_done;
            if replaced || !failed.last.session_over() {
                return Err(CallError::Failed(failed));
            }
            self.sessions.refused(&session);
            replaced = true;
        }
    }
}

impl CallError {
    pub(crate) fn into_read(self) -> ReadError {
        match self {
            Self::Session(error) => ReadError::Session(error),
            Self::Failed(failed) => failed.into_read(),
        }
    }

    fn into_write(self, request_id: RequestId, maybe_done: bool) -> WriteError {
        match self {
            Self::Session(error) if maybe_done => WriteError::OutcomeUnknown {
                request_id,
                cause: error.to_string(),
            },
            Self::Session(error) => WriteError::Session(error),
            Self::Failed(failed) => Failed {
                maybe_done,
                ..failed
            }
            .into_write(request_id),
        }
    }
}

/// A request id for a new sale or void: a UUID of version 7, from the time and 74 random bits.
#[must_use]
pub fn new_request_id(env: &Env) -> RequestId {
    let mut random = [0; 10];
    env.random.fill(&mut random);
    let unix_ms = u64::try_from(env.unix_ms()).unwrap_or(0);
    let uuid = uuid::Builder::from_unix_timestamp_millis(unix_ms, &random).into_uuid();
    RequestId::from_bytes(uuid.into_bytes()).expect("a UUID of version 7 is not nil")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn request_ids_differ() {
        let env = Env::system();
        assert_ne!(new_request_id(&env), new_request_id(&env));
    }
}
