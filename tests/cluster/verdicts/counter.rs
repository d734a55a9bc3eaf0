//! Plays a row of a table with the generated stubs, as a terminal in any language would, and words the answer as the table does.

use std::{collections::BTreeMap, time::Duration};

use anyhow::{Context as _, Result, bail, ensure};
use ed25519_dalek::{Signer as _, SigningKey};
use jiff::Timestamp;
use quorate_client::new_request_id;
use quorate_link::{Env, SealingKey};
use quorate_proto::{
    admin::{self, admin_client::AdminClient},
    ids::RequestId,
    quantity::Amount,
    slip::signed_bytes,
    status::{ErrorReason, reason_of},
    time::{instant, timestamp, unix_ms},
    v1::{self, slips_client::SlipsClient},
};
use tonic::Status;

use super::{Row, SetCluster};
use crate::{
    commands::words,
    wire::{self, LOGIN, Raw, open_session},
};

const SITE: &str = "station-1";
const DEVICE: &str = "till-1";

/// The three columns that a table expects.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Answer {
    pub(super) verdict: String,
    pub(super) remaining: String,
    pub(super) next_eligible: Option<Timestamp>,
}

pub(super) struct Counter {
    env: Env,
    raw: Raw,
    key: SigningKey,
    session: v1::OpenSessionResponse,
    /// By program, holder and serial.
    cards: BTreeMap<(String, String, u32), String>,
    /// By program and `ref`.
    sales: BTreeMap<(String, String), RequestId>,
}

impl Answer {
    fn new<'a>(
        verdict: impl Into<String>,
        lines: impl IntoIterator<Item = &'a v1::LineBalance>,
    ) -> Self {
        let remaining: Vec<_> = lines
            .into_iter()
            .map(|line| line.remaining.as_str())
            .collect();
        Self {
            verdict: verdict.into(),
            remaining: remaining.join("+"),
            next_eligible: None,
        }
    }

    /// A program that is not extended answers in whole units only.
    fn or_whole(mut self, remaining: u32) -> Self {
        if self.remaining.is_empty() {
            self.remaining = remaining.to_string();
        }
        self
    }
}

impl Counter {
    pub(super) async fn open(cluster: &SetCluster) -> Result<Self> {
        let guards = "admin help-desk guards --rows=unlimited --cards=unlimited";
        cluster.run(&words(guards))?;
        let (channel, key) = (cluster.channel().await?, SigningKey::from_bytes(&[9; 32]));
        let mut operator = AdminClient::new(channel.clone());
        let sites = vec![admin::Site {
            code: SITE.to_owned(),
            name: "Station".to_owned(),
            address: "1 Main Road".to_owned(),
            site_type: "01".to_owned(),
            ..Default::default()
        }];
        let batches = futures_util::stream::iter([admin::ImportSitesRequest { sites }]);
        let mut imported = operator.import_sites(batches).await?.into_inner();
        imported.message().await?;
        let device = admin::EnrollDeviceRequest {
            site_code: SITE.to_owned(),
            device_id: DEVICE.to_owned(),
            public_key: key.verifying_key().to_bytes().to_vec().into(),
            ..Default::default()
        };
        operator.enroll_device(device).await?;
        let session = open_session(&channel, SITE, DEVICE, &key, LOGIN).await?;
        let token = session.token.clone();
        Ok(Self {
            env: cluster.env.clone(),
            session,
            raw: Raw { channel, token },
            key,
            cards: BTreeMap::new(),
            sales: BTreeMap::new(),
        })
    }

    /// Repeats the row while the cluster has no leader or no capacity.
    pub(super) async fn play(&mut self, row: &Row) -> Result<Answer> {
        let id = new_request_id(&self.env);
        for _ in 0..100 {
            let error = match self.send(row, id).await {
                Ok(answer) => return Ok(answer),
                Err(error) => error,
            };
            match error.downcast_ref::<Status>().and_then(reason_of) {
                Some(
                    ErrorReason::Overloaded
                    | ErrorReason::ShardUnavailable
                    | ErrorReason::OutcomeUnknown
                    | ErrorReason::DeadlinePassed,
                ) => {
                    self.env.sleep(Duration::from_millis(200)).await;
                }
                Some(reason) => return Ok(Answer::new(reason.name(), [])),
                None => return Err(error),
            }
        }
        bail!("the cluster does not answer")
    }

    async fn send(&mut self, row: &Row, id: RequestId) -> Result<Answer> {
        let mut operator = AdminClient::new(self.raw.channel.clone());
        let (program, citizen) = (row.program.clone(), Some(self.typed(row)?));
        let attribute = |name| row.attribute(name).unwrap_or_default().to_owned();
        match row.action.as_str() {
            "register" => {
                let holder = admin::GetHolderRequest {
                    citizen: citizen.clone(),
                    program: program.clone(),
                };
                let holder = operator.get_holder(holder).await?.into_inner();
                // A correction must be later than the stored row, although the clock may stand still.
                let times = [holder.read_at, holder.row.and_then(|row| row.dated_at)];
                let latest_ms = times.iter().flatten().filter_map(unix_ms).max();
                let request = admin::CorrectRegisterRowRequest {
                    citizen,
                    program,
                    values: Some(admin::RowValues {
                        class: attribute("class"),
                        members: Some(row.attribute("members").unwrap_or("1").parse()?),
                        until: Some(attribute("until")),
                        then: Some(attribute("then")),
                        ..admin::RowValues::default()
                    }),
                    decided_at: latest_ms.map(|ms| timestamp(ms + 1)),
                    ..Default::default()
                };
                let corrected = operator.correct_register_row(request).await?;
                ensure!(!corrected.get_ref().is_outdated);
                Ok(Answer::new("OK", []))
            }
            "block" => {
                let below_serial = self.issue_card(row).await? + 1;
                let request = admin::BlockCardsRequest {
                    citizen,
                    program,
                    below_serial,
                    reason: String::new(),
                };
                operator.block_cards(request).await?;
                Ok(Answer::new("OK", []))
            }
            "sell" | "sell-or-less" => self.sell(row, id).await,
            "settle" => self.settle(row, id).await,
            "void" => self.void(row, id).await,
            "slip" => self.upload(row, self.sale(row).unwrap_or(id)).await,
            other => bail!("there is no action {other}"),
        }
    }

    async fn sell(&mut self, row: &Row, id: RequestId) -> Result<Answer> {
        if let Some(name) = row.attribute("ref") {
            self.sales
                .insert((row.program.clone(), name.to_owned()), id);
        }
        let mut request = v1::RecordRequest {
            request_id: id.to_string(),
            citizen: Some(self.shown(row).await?),
            program: row.program.clone(),
            or_less: row.action == "sell-or-less",
            exception: row.attribute("ground").unwrap_or_default().to_owned(),
            ..Default::default()
        };
        if self.program(row)?.extended {
            request.lines = lines(row);
        } else {
            request.quantity = row.quantity.parse()?;
        }
        let first = self.raw.record(request.clone()).await?;
        let again = self.raw.record(request.clone()).await?;
        let [first, again] = [first, again].map(|it| v1::Verdict {
            position: None,
            ..it.verdict.unwrap_or_default()
        });
        ensure!(
            first == again,
            "the repeated answer differs: {first:?}, {again:?}"
        );
        let verdict = match (first.is_granted(), first.detail()) {
            (true, _) if request.or_less => format!("GRANTED {}", first.lines[0].quantity),
            (true, _) => "GRANTED".to_owned(),
            (false, v1::DenialDetail::Unspecified) => first.reason().short_name().to_owned(),
            (false, detail) => detail.as_str_name().replace("DENIAL_DETAIL_", ""),
        };
        Ok(Answer {
            next_eligible: instant(first.next_eligible_time),
            ..Answer::new(verdict, &first.lines).or_whole(first.remaining)
        })
    }

    async fn settle(&self, row: &Row, id: RequestId) -> Result<Answer> {
        let request = self.raw.request(v1::SettleRequest {
            request_id: id.to_string(),
            citizen: Some(self.typed(row)?),
            program: row.program.clone(),
            sale_request_id: self.sale(row).context("no such sale")?.to_string(),
            sealed_citizen: None,
            lines: lines(row),
        });
        let answer = self.raw.ration().settle(request).await?.into_inner();
        let refusal = answer
            .refusal()
            .as_str_name()
            .replace("SETTLE_REFUSAL_", "");
        Ok(Answer::new(
            if answer.settled { "SETTLED" } else { &refusal },
            &answer.lines,
        ))
    }

    async fn void(&self, row: &Row, id: RequestId) -> Result<Answer> {
        let request = self.raw.request(v1::VoidRequest {
            request_id: id.to_string(),
            citizen: Some(self.typed(row)?),
            program: row.program.clone(),
            sale_request_id: self.sale(row).context("no such sale")?.to_string(),
            sealed_citizen: None,
        });
        let answer = self.raw.ration().void(request).await?.into_inner();
        let refusal = answer.refusal().as_str_name().replace("VOID_REFUSAL_", "");
        Ok(Answer::new(
            if answer.voided { "VOIDED" } else { &refusal },
            &answer.lines,
        )
        .or_whole(answer.remaining))
    }

    async fn upload(&mut self, row: &Row, id: RequestId) -> Result<Answer> {
        let citizen = self.shown(row).await?;
        let sealing = self.session.sealing_key.as_ref();
        let sealing = sealing.context("no sealing key")?;
        let sealing = SealingKey::from_public(sealing.public_key[..].try_into()?);
        let sold: Timestamp = row.attribute("sold").context("no time of sale")?.parse()?;
        let mut slip = v1::Slip {
            site_code: SITE.to_owned(),
            device_id: DEVICE.to_owned(),
            sequence: 1,
            request_id: id.to_string(),
            program: row.program.clone(),
            product: row.product.clone(),
            quantity: row.quantity.parse::<Amount>()?.whole_up(),
            lines: lines(row),
            sold_at: Some(timestamp(sold.as_millisecond())),
            sealing_key_id: sealing.id().to_owned(),
            sealed_citizen: sealing
                .seal(&citizen.scheme, &citizen.number, id, &self.env)?
                .into(),
            ..Default::default()
        };
        let signature = self.key.sign(&signed_bytes(&slip));
        slip.signature = signature.to_bytes().to_vec().into();
        let (mut client, slips) = (SlipsClient::new(self.raw.channel.clone()), vec![slip]);
        let request = self.raw.request(v1::HandInSlipsRequest { slips });
        let mut answers = client.hand_in_slips(request).await?.into_inner();
        let answer = answers.message().await?.context("no answer")?;
        let verdict = match answer.outcome() {
            v1::SlipOutcome::Accepted => "ACCEPTED".to_owned(),
            v1::SlipOutcome::OverQuotaRecorded => {
                format!("OVER_QUOTA_RECORDED {}", answer.decimal_over_by)
            }
            _ => format!("{answer:?}"),
        };
        Ok(Answer {
            remaining: answer.decimal_remaining,
            ..Answer::new(verdict, [])
        })
    }

    /// The card of the row, or else its ID.
    async fn shown(&mut self, row: &Row) -> Result<v1::CitizenId> {
        let Some(serial) = row.attribute("card") else {
            return self.typed(row);
        };
        let card = (row.program.clone(), row.holder.clone(), serial.parse()?);
        if !self.cards.contains_key(&card) {
            self.issue_card(row).await?;
        }
        let number = self.cards.get(&card).context("no such card")?;
        Ok(wire::id(quorate_proto::card::SCHEME, number))
    }

    /// Returns its serial.
    async fn issue_card(&mut self, row: &Row) -> Result<u32> {
        let request = admin::IssueCardsRequest {
            program: row.program.clone(),
            holders: vec![self.typed(row)?],
        };
        let issued = AdminClient::new(self.raw.channel.clone())
            .issue_cards(request)
            .await?;
        let card = issued.into_inner().cards.pop().context("no card")?;
        ensure!(card.error.is_empty(), "{}", card.error);
        let key = (row.program.clone(), row.holder.clone(), card.serial);
        self.cards.entry(key).or_insert(card.text);
        Ok(card.serial)
    }

    fn typed(&self, row: &Row) -> Result<v1::CitizenId> {
        Ok(wire::id(&self.program(row)?.id_schemes[0], &row.holder))
    }

    fn program(&self, row: &Row) -> Result<&v1::ProgramSummary> {
        let mut programs = self.session.programs.iter();
        programs
            .find(|it| it.id == row.program)
            .context("the login does not list the program")
    }

    fn sale(&self, row: &Row) -> Option<RequestId> {
        let name = row.attribute("sale")?.to_owned();
        self.sales.get(&(row.program.clone(), name)).copied()
    }
}

fn lines(row: &Row) -> Vec<v1::Line> {
    let lines = row.product.split('+').zip(row.quantity.split('+'));
    let line = |(product, quantity): (&str, &str)| v1::Line {
        product: product.to_owned(),
        quantity: quantity.to_owned(),
    };
    lines.map(line).collect()
}
