//! An operator, with a client certificate of the role `operator`.
//!
//! Every call of `quorate.admin.v1.Admin` can be repeated without harm, so all are retried. They differ in what a lost
//! answer means: [`Operator::call`] reads, [`Operator::change`] changes, and [`Operator::write`] has a request id.
//!
//! All calls prefer a gateway that reaches a [majority](crate::majority) of the nodes.

use std::time::Duration;

use quorate_link::Staff;
use quorate_proto::{
    admin::{GatewayState, GetStatusRequest},
    ids::RequestId,
    v1,
};
use tonic::{Request, Streaming};

use crate::{
    connection::Connection,
    deadline::Deadline,
    error::{AdminError, Failed, Rejection, WriteError},
    pages::Pages,
    rpc::{self, AdminClient, FeedClient, Rpc, ServiceClient, WriteAnswer},
    session::timed,
};

/// An operator at a connection that shows an operator's certificate. Cheap to clone.
#[derive(Clone)]
pub struct Operator {
    connection: Connection,
    staff: Option<Staff>,
}

impl Operator {
    /// Calls over `connection`.
    #[must_use]
    pub const fn new(connection: Connection) -> Self {
        Self {
            connection,
            staff: None,
        }
    }

    /// Calls for a person who has signed in, over the same connection. That must show a certificate with the role `console`.
    /// Imports, restores and verifications name no person, so gateways refuse them.
    #[must_use]
    pub fn on_behalf_of(&self, staff: Staff) -> Self {
        Self {
            connection: self.connection.clone(),
            staff: Some(staff),
        }
    }

    pub(crate) const fn connection(&self) -> &Connection {
        &self.connection
    }

    /// Makes a call that changes nothing, such as `AdminClient::get_status`.
    ///
    /// # Errors
    /// See [`AdminError`].
    pub async fn call<Message: Clone + Send + Sync, Answer: Send>(
        &self,
        request: Message,
        method: impl for<'a> Rpc<'a, AdminClient, Message, Answer>,
        time_limit: Duration,
    ) -> Result<Answer, AdminError> {
        let answer = self.unary(request, method, time_limit).await;
        answer.map_err(Failed::into_admin)
    }

    /// Makes a call that changes something, such as `AdminClient::suspend_site`.
    ///
    /// # Errors
    /// See [`AdminError`].
    pub async fn change<Message: Clone + Send + Sync, Answer: Send>(
        &self,
        request: Message,
        method: impl for<'a> Rpc<'a, AdminClient, Message, Answer>,
        time_limit: Duration,
    ) -> Result<Answer, AdminError> {
        let answer = self.unary(request, method, time_limit).await;
        answer.map_err(Failed::into_change)
    }

    /// Makes a call that is answered in pages. `time_limit` is for all of them.
    ///
    /// # Errors
    /// See [`AdminError`].
    pub async fn pages<Message: Clone + Send + Sync, Page: Send>(
        &self,
        request: Message,
        method: impl for<'a> Rpc<'a, AdminClient, Message, Streaming<Page>>,
        time_limit: Duration,
    ) -> Result<Pages<Page, AdminError>, AdminError> {
        let env = self.connection.env();
        let deadline = Deadline::after(env, time_limit);
        let opened = self.connection.call(deadline, |channel, left| {
            rpc::first_page(&method, channel, self.request(request.clone(), left))
        });
        let opened = opened.await.map_err(Failed::into_admin)?;
        Ok(Pages::new(
            opened,
            env.clone(),
            deadline,
            Failed::into_admin,
        ))
    }

    /// Makes a call that has a request id. The caller keeps the id until it knows the outcome.
    ///
    /// # Errors
    /// See [`WriteError`].
    pub async fn write<Message: Clone + Send + Sync, Answer: WriteAnswer>(
        &self,
        request_id: RequestId,
        request: Message,
        method: impl for<'a> Rpc<'a, AdminClient, Message, Answer>,
        time_limit: Duration,
    ) -> Result<Answer, WriteError> {
        let answer = self.unary(request, method, time_limit).await;
        let answer = answer.map_err(|failed| failed.into_write(request_id))?;
        rpc::decided(request_id, answer)
    }

    /// Reads the events of the feed after a cursor. The connection must show the certificate of a system with the role `feed`.
    ///
    /// # Errors
    /// See [`AdminError`].
    pub async fn read_feed(
        &self,
        cursor: &str,
        time_limit: Duration,
    ) -> Result<v1::ReadFeedResponse, AdminError> {
        let cursor = cursor.to_owned();
        let answer = self.unary(
            v1::ReadFeedRequest { cursor },
            FeedClient::read_feed,
            time_limit,
        );
        answer.await.map_err(Failed::into_admin)
    }

    /// Fails while a gateway of 1.2.0 runs. Call this before sending an own site, a next permit or a program's supplement, because such a
    /// gateway would drop those fields without an error. All gateways count, since a retry or a load balancer may choose any of them.
    ///
    /// # Errors
    /// See [`AdminError`].
    pub async fn require_upgraded_gateways(&self, time_limit: Duration) -> Result<(), AdminError> {
        let status = self.call(GetStatusRequest {}, AdminClient::get_status, time_limit);
        let gateways = status.await?.gateways;
        let mut running = gateways
            .iter()
            .filter(|gateway| !gateway.public && gateway.state() != GatewayState::Gone);
        let Some(old) = running.find(|gateway| gateway.release.starts_with("1.")) else {
            return Ok(());
        };
        let message = format!(
            "gateway {} runs release {}, which would drop own sites and next permits: upgrade it first",
            old.name, old.release
        );
        Err(AdminError::Rejected(Rejection {
            reason: None,
            message,
            field: None,
        }))
    }

    fn request<Message>(&self, message: Message, left: Duration) -> Request<Message> {
        let mut request = self.connection.preferring_majority(timed(message, left));
        if let Some(staff) = &self.staff {
            staff.state_in(&mut request);
        }
        request
    }

    async fn unary<Client: ServiceClient, Message: Clone + Send + Sync, Answer: Send>(
        &self,
        request: Message,
        method: impl for<'a> Rpc<'a, Client, Message, Answer>,
        time_limit: Duration,
    ) -> Result<Answer, Failed> {
        let deadline = Deadline::after(self.connection.env(), time_limit);
        let call =
            |channel, left| rpc::unary(&method, channel, self.request(request.clone(), left));
        self.connection.call(deadline, call).await
    }
}
