//! The example of `docs/terminals/rust-client.md`.

use std::{fs, path::Path};

use anyhow::{Context as _, anyhow};
use data_encoding::HEXLOWER;
use quorate_client::{
    Connection, ConnectionOptions, DeviceKey, NationalId, SaleRequest, Terminal, TerminalIdentity,
    new_request_id,
};
use quorate_link::{Env, TlsClient};
use quorate_proto::v1::Decision;
use quorate_terminal::{
    Journal, PointOfSale, SharedJournal, Sold, file::DiskFile, hand_in, limits::ONLINE_PATIENCE,
};

/// Sells two masks. Returns whether the clerk may hand them over.
pub(crate) async fn sell(demo: &Path, gateway: &str, id: &str) -> anyhow::Result<bool> {
    let env = Env::system();
    let tls = TlsClient::anonymous(&fs::read(demo.join("ca/ca.pem"))?, &env)?;
    let options = ConnectionOptions::default();
    let connection = Connection::open(&[gateway.to_owned()], &tls, options, env.clone())?;

    let key = fs::read_to_string(demo.join("terminal/device.key"))?;
    let seed = HEXLOWER.decode(key.trim().as_bytes())?.try_into();
    let identity = TerminalIdentity {
        site: "11000001".parse()?,
        device: "till-1".parse()?,
        key: DeviceKey::from_seed(&seed.map_err(|_| anyhow!("a key has 32 bytes"))?),
    };
    // It logs in with its first call.
    let terminal = Terminal::new(connection, identity);

    let file = DiskFile::open(&demo.join("terminal/slips.journal"))?;
    let (journal, _recovery) = Journal::open(Box::new(file))?;
    let counter = PointOfSale::new(terminal, SharedJournal::new(journal), None, env.clone());

    let sale = SaleRequest::new(NationalId::new("KR-RRN", id), "mask".parse()?, 2);
    let request_id = new_request_id(&env);
    match counter.sell(request_id, &sale, ONLINE_PATIENCE).await? {
        Sold::Online(answer) => {
            // There is a connection, so upload the slips of earlier outages.
            hand_in(counter.online(), counter.journal(), &env, || ()).await;
            let verdict = answer.verdict.context("the answer has no verdict")?;
            Ok(verdict.decision() == Decision::Granted && answer.undone_at.is_none())
        }
        Sold::OnPaper(_receipt) => Ok(true),
    }
}
