//! What a point of sale needs of a gateway. Tests replace it.

use std::{future::Future, time::Duration};

use quorate_client::{
    KnownHistory, NationalId, Order, RationClient, ReadError, Rejection, SaleRequest, SignedSlip,
    Terminal, TerminalIdentity, WriteError,
};
use quorate_link::SealingKey;
use quorate_proto::{
    ids::{ProgramId, RequestId},
    v1::{
        GetRulesResponse, ListSalesResponse, ProgramSummary, RecordResponse, SettleRequest,
        SettleResponse, UploadSlipsResponse, Verdict, VoidRequest, VoidResponse,
    },
};

/// The connection to the gateways.
pub trait Online: Send + Sync + 'static {
    /// This terminal's site, name and key.
    fn identity(&self) -> &TerminalIdentity;

    /// The gateways' key, from the last login.
    fn sealing_key(&self) -> Option<SealingKey>;

    /// Decides and records an order.
    fn record_order(
        &self,
        request_id: RequestId,
        order: &Order,
        time_limit: Duration,
    ) -> impl Future<Output = Result<RecordResponse, WriteError>> + Send;

    /// [`Online::record_order`] for a whole quantity of one product. A point of sale does not call it.
    fn record(
        &self,
        request_id: RequestId,
        sale: &SaleRequest,
        time_limit: Duration,
    ) -> impl Future<Output = Result<RecordResponse, WriteError>> + Send {
        let order = sale.clone().into();
        async move { self.record_order(request_id, &order, time_limit).await }
    }

    /// Uploads slips in one attempt. Calls `answered` for each as it is decided.
    fn hand_in(
        &self,
        slips: &[SignedSlip],
        patience: Duration,
        answered: &mut (dyn FnMut(RequestId, UploadSlipsResponse) + Send),
    ) -> impl Future<Output = Result<(), ReadError>> + Send;

    /// Voids a sale by its sealed ID. `request` has the same `request_id`. The default refuses, so that undone slips wait.
    fn void_slip(
        &self,
        request_id: RequestId,
        request: VoidRequest,
        time_limit: Duration,
    ) -> impl Future<Output = Result<VoidResponse, WriteError>> + Send {
        let _ = (request_id, request, time_limit);
        std::future::ready(Err(WriteError::Rejected(not_implemented("void_slip"))))
    }

    /// Settles a sale. `request` has the same `request_id`. The default refuses.
    fn settle(
        &self,
        request_id: RequestId,
        request: SettleRequest,
        time_limit: Duration,
    ) -> impl Future<Output = Result<SettleResponse, WriteError>> + Send {
        let _ = (request_id, request, time_limit);
        std::future::ready(Err(WriteError::Rejected(not_implemented("settle"))))
    }

    /// The sales to one customer. The default knows none, so no open sale of another terminal is found.
    fn list_sales(
        &self,
        citizen: &NationalId,
        program: ProgramId,
        time_limit: Duration,
    ) -> impl Future<Output = Result<ListSalesResponse, ReadError>> + Send {
        let _ = (citizen, program, time_limit);
        std::future::ready(Ok(ListSalesResponse::default()))
    }

    /// The keys that check cards, from the last login. The default knows none, so no card is taken without a gateway.
    fn card_keys(&self) -> Vec<[u8; 32]> {
        Vec::new()
    }

    /// The programs, the default first. Logs in if necessary. The default knows none.
    fn read_programs(
        &self,
        time_limit: Duration,
    ) -> impl Future<Output = Result<Vec<ProgramSummary>, ReadError>> + Send {
        let _ = time_limit;
        std::future::ready(Ok(Vec::new()))
    }

    /// The rules of a program from today on. The default knows none.
    fn read_rules(
        &self,
        program: ProgramId,
        time_limit: Duration,
    ) -> impl Future<Output = Result<GetRulesResponse, ReadError>> + Send {
        let _ = (program, time_limit);
        std::future::ready(Ok(GetRulesResponse::default()))
    }

    /// The cluster's history, from the last login. The default knows none, so no slip is uploaded again by itself.
    fn history(&self) -> KnownHistory {
        KnownHistory::default()
    }

    /// Brings [`Online::history`] up to date. It is called often, and need not ask a gateway each time.
    fn watch_history(
        &self,
        time_limit: Duration,
    ) -> impl Future<Output = Result<(), ReadError>> + Send {
        let _ = time_limit;
        std::future::ready(Ok(()))
    }

    /// Asks whether an order would be granted. The default refuses.
    fn check_order(
        &self,
        order: &Order,
        time_limit: Duration,
    ) -> impl Future<Output = Result<Verdict, ReadError>> + Send {
        let _ = (order, time_limit);
        std::future::ready(Err(ReadError::Rejected(not_implemented("check_order"))))
    }

    /// Connects ahead of a call, and returns how long that has taken. The default leaves it to the call.
    fn connect(&self, time_limit: Duration) -> impl Future<Output = Duration> + Send {
        let _ = time_limit;
        std::future::ready(Duration::ZERO)
    }

    /// The measured round trip of the line. The default knows none, so time limits stay as they are given.
    fn round_trip(&self) -> Option<Duration> {
        None
    }

    /// Goes on logging in after a customer's time is over. The default leaves it to the next call.
    fn log_in_later(&self) {}

    /// The time for which an overloaded gateway has paused uploads. The default knows of no pause.
    fn upload_delay(&self) -> Duration {
        Duration::ZERO
    }
}

fn not_implemented(method: &str) -> Rejection {
    Rejection {
        reason: None,
        message: format!("this connection does not implement `Online::{method}`"),
        field: None,
    }
}

impl Online for Terminal {
    fn identity(&self) -> &TerminalIdentity {
        Terminal::identity(self)
    }

    fn sealing_key(&self) -> Option<SealingKey> {
        Terminal::sealing_key(self)
    }

    async fn hand_in(
        &self,
        slips: &[SignedSlip],
        patience: Duration,
        answered: &mut (dyn FnMut(RequestId, UploadSlipsResponse) + Send),
    ) -> Result<(), ReadError> {
        Terminal::hand_in(self, slips, patience, answered).await
    }

    async fn void_slip(
        &self,
        request_id: RequestId,
        request: VoidRequest,
        time_limit: Duration,
    ) -> Result<VoidResponse, WriteError> {
        self.write(request_id, request, RationClient::void, time_limit)
            .await
    }

    async fn record_order(
        &self,
        request_id: RequestId,
        order: &Order,
        time_limit: Duration,
    ) -> Result<RecordResponse, WriteError> {
        Terminal::record_order(self, request_id, order, time_limit).await
    }

    async fn settle(
        &self,
        request_id: RequestId,
        request: SettleRequest,
        time_limit: Duration,
    ) -> Result<SettleResponse, WriteError> {
        self.write(request_id, request, RationClient::settle, time_limit)
            .await
    }

    async fn list_sales(
        &self,
        citizen: &NationalId,
        program: ProgramId,
        time_limit: Duration,
    ) -> Result<ListSalesResponse, ReadError> {
        self.list(citizen, program, time_limit).await
    }

    fn card_keys(&self) -> Vec<[u8; 32]> {
        Terminal::card_keys(self)
    }

    async fn read_programs(&self, time_limit: Duration) -> Result<Vec<ProgramSummary>, ReadError> {
        self.log_in(time_limit).await.map_err(ReadError::Session)?;
        Ok(self.programs())
    }

    async fn read_rules(
        &self,
        program: ProgramId,
        time_limit: Duration,
    ) -> Result<GetRulesResponse, ReadError> {
        self.rules(program, time_limit).await
    }

    fn history(&self) -> KnownHistory {
        Terminal::history(self)
    }

    async fn watch_history(&self, time_limit: Duration) -> Result<(), ReadError> {
        Terminal::watch_history(self, time_limit).await
    }

    async fn check_order(&self, order: &Order, time_limit: Duration) -> Result<Verdict, ReadError> {
        Terminal::check_order(self, order, time_limit).await
    }

    async fn connect(&self, time_limit: Duration) -> Duration {
        let began_at = self.env().monotonic();
        Terminal::connect(self, time_limit).await;
        self.env().monotonic() - began_at
    }

    fn round_trip(&self) -> Option<Duration> {
        Terminal::round_trip(self)
    }

    fn log_in_later(&self) {
        Terminal::log_in_later(self);
    }

    fn upload_delay(&self) -> Duration {
        Terminal::upload_delay(self)
    }
}
