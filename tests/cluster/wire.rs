//! A terminal without the client library, which refuses to send most invalid input, and the checks that every error must
//! pass.

use std::fmt::Debug;

use ed25519_dalek::{Signer as _, SigningKey};
use quorate_client::{TerminalIdentity, new_request_id};
use quorate_harness::{
    citizens,
    cluster::{Cluster, PROGRAM as RATION},
};
use quorate_link::{ChannelOptions, TlsClient, certs::GATEWAY_SERVER_NAME};
use quorate_proto::{
    status::{self, ErrorReason},
    v1::{
        self, CitizenId, RecordRequest, RecordResponse, ration_client::RationClient,
        sessions_client::SessionsClient,
    },
};
use tonic::{Request, Status, transport::Channel};

/// What a device signs before the challenge, so that the signature is good for a login only.
pub(crate) const LOGIN: &[u8] = b"quorate-session-v1";

/// A session of a terminal, and the connection it was opened on.
pub(crate) struct Raw {
    pub(crate) channel: Channel,
    pub(crate) token: String,
}

impl Raw {
    /// As the first terminal of the cluster.
    pub(crate) async fn log_in(cluster: &Cluster) -> anyhow::Result<Self> {
        Self::log_in_as(&cluster.identity(0), channel(cluster).await?).await
    }

    /// As this terminal.
    pub(crate) async fn log_in_as(
        identity: &TerminalIdentity,
        channel: Channel,
    ) -> anyhow::Result<Self> {
        let (site, device) = (identity.site.as_str(), identity.device.as_str());
        let key = SigningKey::from_bytes(&identity.key.seed());
        let token = open_session(&channel, site, device, &key, LOGIN)
            .await?
            .token;
        Ok(Self { channel, token })
    }

    /// The same connection with another token.
    pub(crate) fn with_token(&self, token: &str) -> Self {
        let (channel, token) = (self.channel.clone(), token.to_owned());
        Self { channel, token }
    }

    pub(crate) fn ration(&self) -> RationClient<Channel> {
        RationClient::new(self.channel.clone())
    }

    pub(crate) async fn check(&self, message: v1::CheckRequest) -> Result<v1::Verdict, Status> {
        let answer = self.ration().check(self.request(message)).await?;
        Ok(answer.into_inner().verdict.expect("a verdict"))
    }

    pub(crate) async fn record(&self, message: RecordRequest) -> Result<RecordResponse, Status> {
        let answer = self.ration().record(self.request(message)).await?;
        Ok(answer.into_inner())
    }

    /// The quantities that a person has bought.
    pub(crate) async fn bought(&self, person: u64) -> anyhow::Result<Vec<u32>> {
        let list = self.request(list_of(person));
        let sales = self.ration().list_sales(list).await?;
        let sales = sales.into_inner().purchases;
        Ok(sales.iter().map(|sale| sale.quantity).collect())
    }

    /// A request of this session.
    pub(crate) fn request<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        let bearer = format!("Bearer {}", self.token)
            .parse()
            .expect("a token is ASCII");
        request.metadata_mut().insert("authorization", bearer);
        request
    }
}

/// Answers a challenge with the signature of `context`, followed by the challenge.
pub(crate) async fn open_session(
    channel: &Channel,
    site: &str,
    device: &str,
    key: &SigningKey,
    context: &[u8],
) -> Result<v1::OpenSessionResponse, Status> {
    let mut sessions = SessionsClient::new(channel.clone());
    let who = v1::GetChallengeRequest {
        site_code: site.to_owned(),
        device_id: device.to_owned(),
    };
    let challenge = sessions.get_challenge(who).await?.into_inner().challenge;
    let signature = key.sign(&[context, &challenge[..]].concat());
    let login = v1::OpenSessionRequest {
        site_code: site.to_owned(),
        device_id: device.to_owned(),
        challenge,
        signature: signature.to_bytes().to_vec().into(),
        for_slips: false,
    };
    Ok(sessions.open_session(login).await?.into_inner())
}

/// A connection without a session.
pub(crate) async fn channel(cluster: &Cluster) -> anyhow::Result<Channel> {
    channel_to(cluster, 0).await
}

/// A connection without a session to this gateway, counted from 0.
pub(crate) async fn channel_to(cluster: &Cluster, gateway: usize) -> anyhow::Result<Channel> {
    let ca = std::fs::read(cluster.path("ca/ca.pem"))?;
    let tls = TlsClient::anonymous(&ca, &cluster.env)?;
    connect(&tls, &cluster.gateway_addresses()[gateway]).await
}

pub(crate) async fn connect(tls: &TlsClient, gateway: &str) -> anyhow::Result<Channel> {
    let channel = tls.connect(gateway, GATEWAY_SERVER_NAME, ChannelOptions::default());
    Ok(channel.await?)
}

/// A check of one unit.
pub(crate) fn check_of(citizen: CitizenId) -> v1::CheckRequest {
    v1::CheckRequest {
        citizen: Some(citizen),
        program: RATION.to_owned(),
        quantity: 1,
        ..Default::default()
    }
}

/// A new sale of one unit.
pub(crate) fn sale_of(cluster: &Cluster, person: u64) -> RecordRequest {
    RecordRequest {
        request_id: new_id(cluster),
        citizen: Some(citizen(&citizens::number(person))),
        program: RATION.to_owned(),
        quantity: 1,
        ..Default::default()
    }
}

/// Asks for a person's sales.
pub(crate) fn list_of(person: u64) -> v1::ListSalesRequest {
    v1::ListSalesRequest {
        citizen: Some(citizen(&citizens::number(person))),
        program: RATION.to_owned(),
        for_paper_list: false,
    }
}

/// Undoes a person's sale.
pub(crate) fn void_of(cluster: &Cluster, person: u64, sale: &str) -> v1::VoidRequest {
    v1::VoidRequest {
        request_id: new_id(cluster),
        citizen: Some(citizen(&citizens::number(person))),
        program: RATION.to_owned(),
        sale_request_id: sale.to_owned(),
        sealed_citizen: None,
    }
}

/// A new request id as text.
pub(crate) fn new_id(cluster: &Cluster) -> String {
    new_request_id(&cluster.env).to_string()
}

pub(crate) fn id(scheme: &str, number: &str) -> CitizenId {
    let (scheme, number) = (scheme.to_owned(), number.to_owned());
    CitizenId { scheme, number }
}

/// A resident registration number.
pub(crate) fn citizen(number: &str) -> CitizenId {
    id("KR-RRN", number)
}

pub(crate) trait Answer {
    /// Expects an error of the contract with this reason and field, which does not contain `secret`. An empty field is none.
    fn refuses(self, reason: ErrorReason, field: &str, secret: &str);
}

impl<T: Debug> Answer for Result<T, Status> {
    #[track_caller]
    fn refuses(self, reason: ErrorReason, field: &str, secret: &str) {
        let named = (!field.is_empty()).then_some(field);
        expect(&self.expect_err(secret), reason, named, secret);
    }
}

/// As [`Answer::refuses`], for an error.
#[track_caller]
pub(crate) fn expect(status: &Status, reason: ErrorReason, field: Option<&str>, secret: &str) {
    assert_eq!(status::reason_of(status), Some(reason), "{status:?}");
    assert_eq!(status.code(), reason.code(), "{status:?}");
    let named = status::metadata_of(status, status::METADATA_FIELD);
    assert_eq!(named.as_deref(), field, "{status:?}");
    let printed = format!("{status:?}");
    assert!(
        secret.len() < 4 || !printed.contains(secret),
        "echoes its input: {printed}"
    );
    let waits = status::retry_after_of(status).is_some();
    assert!(
        !waits || reason.retryable(),
        "a delay for an error that is not retryable: {status:?}"
    );
}
