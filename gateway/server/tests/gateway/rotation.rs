//! Certificates and keys are replaced while terminals sell.

use std::net::SocketAddr;

use futures_util::StreamExt as _;
use quorate_gateway::{GatewayConfig, RotatingKeys};
use quorate_link::{Reloadable, Role, TlsClient, TlsMaterial, certs::CertificateAuthority};
use quorate_proto::{
    admin::{ListSessionLimitsRequest, admin_client::AdminClient},
    status::ErrorReason,
    v1::ration_client::RationClient,
};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use crate::{
    http_client::get,
    support::{
        CLUSTER_ID, REQUEST_ID, Refused as _, TestCluster, keys, record, with_authorization,
    },
};

/// Stands for the files of a gateway.
pub(crate) struct Files<T>(mpsc::Sender<Result<T, String>>);

impl<T> Files<T> {
    /// The files of this value from now on.
    fn of(value: &mut Reloadable<T>) -> Files<T>
    where
        T: Send + 'static,
    {
        let (sender, receiver) = mpsc::channel(1);
        value.changes = ReceiverStream::new(receiver).boxed();
        Files(sender)
    }

    /// Returns when the gateway has used or refused the change.
    pub(crate) async fn change(&self, to: Result<T, &str>) {
        self.0.send(to.map_err(str::to_owned)).await.unwrap();
        // There is room again when the gateway takes the change. It uses it in the same step, and all tasks of a test
        // share one thread.
        drop(self.0.reserve().await.unwrap());
    }
}

pub(crate) fn keys_of(config: &mut GatewayConfig) -> Files<RotatingKeys> {
    Files::of(&mut config.terminals.as_mut().unwrap().keys)
}

/// A certificate of the gateway from the first authority. It trusts all of them.
fn material(authorities: &[&CertificateAuthority]) -> TlsMaterial {
    let issued = authorities[0].issue(&Role::Gateway("one".into()), &[]);
    let trusted: Vec<_> = authorities.iter().map(|it| it.cert_pem()).collect();
    TlsMaterial {
        ca_pem: trusted.join("\n").into_bytes(),
        ..authorities[0].material(&issued.unwrap())
    }
}

/// Whether an operator with a certificate of this authority can connect and make a call. The operator trusts `trusted`.
async fn accepts(cluster: &TestCluster, authority: &CertificateAuthority, trusted: &[u8]) -> bool {
    let issued = authority.issue(&Role::operator("kim"), &[]).unwrap();
    let material = TlsMaterial {
        ca_pem: trusted.to_vec(),
        ..authority.material(&issued)
    };
    let client = TlsClient::new(&material, &cluster.env).unwrap();
    let Ok(channel) = cluster.connect(&client).await else {
        return false;
    };
    let mut client = AdminClient::new(channel);
    let answer = client.list_session_limits(ListSessionLimitsRequest {});
    answer.await.is_ok()
}

#[tokio::test]
async fn an_authority_is_replaced_while_terminals_sell() {
    let mut files = None;
    let follow = |config: &mut GatewayConfig| files = Some(Files::of(&mut config.tls));
    let cluster = TestCluster::start_configured(follow).await;
    let files = files.unwrap();
    let (old, new) = (
        &cluster.authority,
        &CertificateAuthority::new(CLUSTER_ID).unwrap(),
    );

    let token = cluster.token().await;
    let mut open = RationClient::new(cluster.channel().await);
    let both = material(&[old, new]).ca_pem;
    let trusts_both = TlsClient::anonymous(&both, &cluster.env).unwrap();
    let sell = async {
        let request = || with_authorization(record(REQUEST_ID), &format!("Bearer {token}"));
        loop {
            open.record(request()).await.unwrap();
            let channel = cluster.connect(&trusts_both).await.unwrap();
            let mut client = RationClient::new(channel);
            client.record(request()).await.unwrap();
        }
    };
    let replace = async {
        assert!(accepts(&cluster, old, &both).await);
        assert!(!accepts(&cluster, new, &both).await);
        files.change(Ok(material(&[new, old]))).await;
        assert!(accepts(&cluster, old, &both).await);
        // It shows a certificate of the new authority.
        assert!(accepts(&cluster, new, new.cert_pem().as_bytes()).await);
        files.change(Ok(material(&[new]))).await;
        assert!(accepts(&cluster, new, &both).await);
        assert!(!accepts(&cluster, old, &both).await);
    };
    tokio::select! {
        biased;
        () = replace => {}
        () = sell => {}
    }
    assert!(cluster.node(1).commands().len() > 2);
}

async fn sell(cluster: &TestCluster, token: &str) -> Result<(), Status> {
    cluster.resume(token).await.sell().await.map(drop)
}

#[tokio::test]
async fn a_token_key_is_replaced_at_one_gateway_after_the_other() {
    let mut files = Vec::new();
    let mut cluster = TestCluster::start_configured(|config| files.push(keys_of(config))).await;
    let mut addresses = vec![cluster.gateway];
    cluster
        .change_gateway_with(|config| files.push(keys_of(config)))
        .await;
    addresses.push(cluster.gateway);
    let gateways: Vec<(SocketAddr, Files<_>)> = addresses.into_iter().zip(files).collect();

    let mut tokens = Vec::new();
    for token_keys in [&[4][..], &[4, 5], &[5, 4]] {
        for (changed, files) in &gateways {
            files.change(Ok(keys(token_keys))).await;
            cluster.gateway = *changed;
            tokens.push(cluster.token().await);
            for (gateway, _) in &gateways {
                cluster.gateway = *gateway;
                for token in &tokens {
                    sell(&cluster, token).await.unwrap();
                }
            }
        }
    }
    for (gateway, files) in &gateways {
        files.change(Ok(keys(&[5]))).await;
        cluster.gateway = *gateway;
        sell(&cluster, &tokens[5]).await.unwrap();
        let answer = sell(&cluster, &tokens[0]).await;
        answer.refused(ErrorReason::SessionInvalid);
    }
}

#[tokio::test]
async fn files_that_cannot_be_used_are_reported() {
    let mut files = None;
    let follow = |config: &mut GatewayConfig| {
        files = Some((Files::of(&mut config.tls), keys_of(config)));
    };
    let cluster = TestCluster::start_configured(follow).await;
    let (certificates, secrets) = files.unwrap();
    let token = cluster.token().await;
    let reported = async |refused: u8| {
        let metrics = get(cluster.metrics, "/metrics").await.body;
        for name in ["certificate_files_refused", "key_files_refused"] {
            let line = format!("quorate_gateway_{name} {refused}\n");
            assert!(metrics.contains(&line), "{metrics}");
        }
        sell(&cluster, &token).await.unwrap();
    };
    reported(0).await;
    certificates.change(Err("cannot read gateway.pem")).await;
    secrets.change(Ok(keys(&[]))).await;
    reported(1).await;
    certificates
        .change(Ok(material(&[&cluster.authority])))
        .await;
    secrets.change(Ok(keys(&[4]))).await;
    reported(0).await;
}
