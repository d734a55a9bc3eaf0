//! No log line contains a national ID, at any level, and refused operators are named. The test captures what the whole
//! process logs, other tests included.

use std::{
    io::Write,
    sync::{Arc, Mutex},
};

use quorate_link::OperatorRole;
use quorate_proto::admin::{SuspendSiteRequest, admin_client::AdminClient};

use crate::support::{CITIZEN, TestCluster, check, operator_with, sale_to};

/// Everything that was logged.
#[derive(Clone, Default)]
struct Captured(Arc<Mutex<Vec<u8>>>);

impl Write for Captured {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0.lock().unwrap().extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

#[tokio::test]
async fn no_log_line_contains_a_national_id() {
    let captured = Captured::default();
    let writer = captured.clone();
    // Without times, because their digits can look like an ID.
    tracing_subscriber::fmt()
        .without_time()
        .with_max_level(tracing::Level::TRACE)
        .with_writer(move || writer.clone())
        .init();

    let (cluster, terminal) = TestCluster::with_terminal().await;
    for number in [CITIZEN, "900230-1234568", "900101-12345"] {
        drop(terminal.record(sale_to("KR-RRN", number)).await);
    }

    // The audit log names only operators who were admitted.
    let auditor = operator_with("curious", OperatorRole::Auditor);
    let mut operator = AdminClient::new(cluster.channel_as(auditor).await);
    let suspend = SuspendSiteRequest::default();
    operator.suspend_site(suspend).await.unwrap_err();

    let text = String::from_utf8_lossy(&captured.0.lock().unwrap()).into_owned();
    assert!(text.contains("gateway listening") && text.contains("DEBUG"));
    for part in ["1234568", "9001011", "900101-", "9002301", "900230-"] {
        assert!(!text.contains(part), "{part} was logged");
    }
    let mut lines = text.lines();
    assert!(lines.any(|line| line.contains("curious") && line.contains("suspend-site")));
    // Nor does the message print it.
    let printed = format!("{:?}", check());
    assert!(!printed.contains("1234568"), "{printed}");
}
