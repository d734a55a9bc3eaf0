//! Keeps trust withdrawn when a shard goes back in time.
//!
//! A [`Distrust`] collects revocations, blocks, holds, suspensions and withdrawals of codes from later rows and commands, and applies them to an earlier state
//! with the ledger's own commands.
//!
//! Invariants: it never gives trust; what the state has already changes nothing, so the rows and commands may overlap with it.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::{
    audit::pseudonym,
    command::{Batch, Command, CommandBody, PutDevice, RevokeDevice},
    fleet::WithdrawCodes,
    ids::{CitizenKey, DeviceId, Epoch, ProgramId, RingPosition, ShardId, SiteCode, SiteKey},
    outcome::Outcome,
    portal::{PortalCall, PortalJob},
    register::{BlockCards, Hold, update::SetHold},
    site::{KeyId, RevocationOrder, SiteRecord},
};

use crate::{
    codec,
    error::CoreError,
    keys::{self, StateKind},
    ledger::{self, CitizenRecord, ShardMeta},
    state::{Overlay, StateReader, Writes},
};

type PublicKey = [u8; 32];

/// The trust that operators have withdrawn.
#[derive(Debug, Default)]
pub struct Distrust {
    /// By the key of the holder's record.
    cards: BTreeMap<Vec<u8>, BlockCards>,
    /// By the same key: the latest order, also if it is a release.
    holds: BTreeMap<Vec<u8>, SetHold>,
    keys: BTreeSet<PublicKey>,
    sites: BTreeMap<SiteCode, SiteOrders>,
}

/// What [`Distrust::apply`] has changed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reapplied {
    /// Holders whose cards were blocked.
    pub card_blocks: u64,
    /// Holders who were put on hold.
    pub holds: u64,
    /// Devices that were revoked.
    pub revocations: u64,
    /// Sites that were suspended or closed.
    pub suspensions: u64,
    /// The holders whose block or hold could not be applied, as the audit log names them: their pepper or their program is of a later time.
    pub blocks_refused: Vec<String>,
}

#[derive(Debug, Default)]
struct SiteOrders {
    /// In the order in which they were noted.
    revocations: Vec<Revoked>,
    /// The last key that a command has enrolled for each device.
    enrolled: BTreeMap<DeviceId, PublicKey>,
    /// The latest, also if it has lifted a suspension.
    suspension: Option<Suspension>,
    withdrawals: Vec<WithdrawCodes>,
}

#[derive(Debug)]
struct Revoked {
    device_id: DeviceId,
    at_ms: i64,
    order: RevocationOrder,
    meant: Meant,
}

/// Which key of a device a revocation is about.
#[derive(Clone, Copy, Debug)]
enum Meant {
    /// A row names it.
    Exactly(PublicKey),
    /// A command names only the device.
    Current {
        /// If an earlier command has enrolled it.
        known: Option<PublicKey>,
        /// The key that has replaced it.
        successor: Option<PublicKey>,
    },
}

#[derive(Clone, Copy, Debug)]
struct Suspension {
    at_ms: i64,
    suspended: bool,
    closed: bool,
}

impl Distrust {
    /// Whether nothing was noted that could change a state.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        let has_orders = |site: &SiteOrders| {
            !site.revocations.is_empty()
                || !site.withdrawals.is_empty()
                || site.suspension.is_some_and(|it| it.suspended)
        };
        self.cards.is_empty()
            && !self.holds.values().any(|it| it.hold.is_held)
            && self.keys.is_empty()
            && !self.sites.values().any(has_orders)
    }

    /// Takes what a row of a later state says.
    ///
    /// # Errors
    /// The row is damaged.
    pub fn note_row(&mut self, key: &[u8], value: &[u8]) -> Result<(), CoreError> {
        let damaged = |fault| ledger::damaged(key, fault);
        match StateKind::of(key) {
            Some(StateKind::Citizen) => {
                let record: CitizenRecord = codec::decode_unchecked(value).map_err(damaged)?;
                if let Some((row, name)) = record.row.zip(keys::name_of_record(key)) {
                    self.block(name.citizen, name.program, row.card_serial);
                    if let Some(hold) = row.hold {
                        self.hold(name.citizen, name.program, hold);
                    }
                }
            }
            Some(StateKind::Site) => self.note_site(codec::decode(value).map_err(damaged)?),
            Some(StateKind::RevokedKey) => self.keys.extend(key.last_chunk::<32>()),
            _ => {}
        }
        Ok(())
    }

    /// Takes what a command says that was logged at this time, Unix milliseconds. Those about one site must come in their order.
    pub fn note_command(&mut self, command: &CommandBody, at_ms: i64) {
        match command {
            CommandBody::BlockCards(it) => self.block(it.citizen, it.program, it.below_serial),
            CommandBody::PortalCall(PortalCall {
                citizen,
                program,
                job: PortalJob::ReplaceCard { below_serial, .. },
                ..
            }) => self.block(*citizen, *program, *below_serial),
            CommandBody::SetHold(it) => self.hold(it.citizen, it.program, it.hold),
            CommandBody::BlockKey { public_key } => drop(self.keys.insert(*public_key)),
            CommandBody::RevokeDevice(it) => {
                let site = self.sites.entry(it.site_code).or_default();
                site.revoke_current(it.device_id, &it.order, None, at_ms);
            }
            CommandBody::PutDevice(it) => {
                let site = self.sites.entry(it.site_code).or_default();
                if let Some(order) = &it.replace {
                    site.revoke_current(it.device_id, order, Some(it.public_key), at_ms);
                }
                site.enrolled.insert(it.device_id, it.public_key);
            }
            CommandBody::WithdrawCodes(it) => {
                let site = self.sites.entry(it.site_code).or_default();
                site.withdrawals.push(*it);
            }
            &CommandBody::SuspendSite {
                site_code,
                suspended,
                closed,
            } => self
                .sites
                .entry(site_code)
                .or_default()
                .suspend(Suspension {
                    at_ms,
                    suspended,
                    closed,
                }),
            _ => {}
        }
    }

    /// Applies what concerns one shard, at that shard's time. Returns the writes, and counts them in `done`.
    ///
    /// # Errors
    /// The state cannot be read, or is damaged.
    pub fn apply(
        &self,
        state: &dyn StateReader,
        shard: ShardId,
        done: &mut Reapplied,
    ) -> Result<Writes, CoreError> {
        let mut earlier = Earlier {
            facts: ledger::facts(state, shard)?,
            overlay: Overlay::new(state),
            shard,
            done,
        };
        for (key, block) in &self.cards {
            if earlier.owns(block.citizen.position()) {
                earlier.block_cards(key, *block)?;
            }
        }
        for (key, order) in &self.holds {
            if order.hold.is_held && earlier.owns(order.citizen.position()) {
                earlier.hold(key, *order)?;
            }
        }
        for (code, orders) in &self.sites {
            if earlier.owns(SiteKey::of(code).position()) {
                for revoked in &orders.revocations {
                    earlier.revoke(*code, revoked)?;
                }
                earlier.suspend(*code, orders.suspension)?;
                for withdrawal in &orders.withdrawals {
                    earlier.run(CommandBody::WithdrawCodes(*withdrawal))?;
                }
            }
        }
        for &public_key in &self.keys {
            if earlier.owns(KeyId::of(&public_key).position()) {
                earlier.run(CommandBody::BlockKey { public_key })?;
            }
        }
        Ok(earlier.overlay.into_writes())
    }

    fn block(&mut self, citizen: CitizenKey, program: ProgramId, below_serial: u32) {
        if below_serial == 0 {
            return;
        }
        let new = BlockCards {
            citizen,
            program,
            below_serial,
        };
        let known = self.cards.entry(keys::citizen(&citizen, &program));
        let known = known.or_insert(new);
        known.below_serial = known.below_serial.max(below_serial);
    }

    fn hold(&mut self, citizen: CitizenKey, program: ProgramId, hold: Hold) {
        let new = SetHold {
            citizen,
            program,
            hold,
        };
        let known = self.holds.entry(keys::citizen(&citizen, &program));
        let known = known.or_insert(new);
        if known.hold.ordered_ms < hold.ordered_ms {
            *known = new;
        }
    }

    fn note_site(&mut self, site: SiteRecord) {
        let orders = self.sites.entry(site.profile.code).or_default();
        if let Some(codes) = &site.codes {
            orders
                .withdrawals
                .extend(codes.withdrawals(site.profile.code));
        }
        for device in site.devices {
            let Some(revocation) = device.revoked else {
                orders.enrolled.insert(device.device_id, device.public_key);
                continue;
            };
            orders.revocations.push(Revoked {
                device_id: device.device_id,
                at_ms: revocation.at_ms,
                order: revocation.order,
                meant: Meant::Exactly(device.public_key),
            });
        }
        orders.suspend(Suspension {
            at_ms: site.updated_at_ms,
            suspended: site.suspended,
            closed: site.closed,
        });
    }
}

impl Reapplied {
    /// Adds what was changed in another shard.
    pub fn add(&mut self, other: &Self) {
        self.card_blocks += other.card_blocks;
        self.holds += other.holds;
        self.revocations += other.revocations;
        self.suspensions += other.suspensions;
        self.blocks_refused.extend_from_slice(&other.blocks_refused);
    }
}

impl SiteOrders {
    fn revoke_current(
        &mut self,
        device_id: DeviceId,
        order: &RevocationOrder,
        successor: Option<PublicKey>,
        at_ms: i64,
    ) {
        let known = self.enrolled.get(&device_id).copied();
        let known = known.filter(|key| Some(*key) != successor);
        self.revocations.push(Revoked {
            device_id,
            at_ms,
            order: order.clone(),
            meant: Meant::Current { known, successor },
        });
    }

    fn suspend(&mut self, new: Suspension) {
        if self.suspension.is_none_or(|known| known.at_ms <= new.at_ms) {
            self.suspension = Some(new);
        }
    }
}

/// The earlier state of one shard, with the writes so far.
struct Earlier<'s> {
    overlay: Overlay<'s>,
    shard: ShardId,
    facts: ShardMeta,
    done: &'s mut Reapplied,
}

impl Earlier<'_> {
    fn owns(&self, position: RingPosition) -> bool {
        self.facts.range.is_some_and(|it| it.contains(position))
    }

    fn block_cards(&mut self, key: &[u8], block: BlockCards) -> Result<(), CoreError> {
        // The cards of a record that is set aside can be blocked too.
        let record = ledger::load_any_record(&self.overlay, key)?;
        let serial = record.and_then(|it| it.row).map_or(0, |it| it.card_serial);
        if serial >= block.below_serial {
            return Ok(());
        }
        if self.run(CommandBody::BlockCards(block))? {
            self.done.card_blocks += 1;
        } else {
            self.done.blocks_refused.push(pseudonym(&block.citizen));
        }
        Ok(())
    }

    fn hold(&mut self, key: &[u8], mut order: SetHold) -> Result<(), CoreError> {
        let row = ledger::load_any_record(&self.overlay, key)?.and_then(|it| it.row);
        let stored = row.and_then(|it| it.hold);
        if stored.is_some_and(|it| it.is_held || it.ordered_ms >= order.hold.ordered_ms) {
            return Ok(());
        }
        // The order's own time is in this shard's future.
        let after_ms = stored.map_or(0, |it| it.ordered_ms + 1);
        order.hold.ordered_ms = self.facts.clock_ms.max(after_ms);
        if self.run(CommandBody::SetHold(order))? {
            self.done.holds += 1;
        } else {
            self.done.blocks_refused.push(pseudonym(&order.citizen));
        }
        Ok(())
    }

    fn revoke(&mut self, site_code: SiteCode, revoked: &Revoked) -> Result<(), CoreError> {
        let Some(site) = self.site(site_code)? else {
            return Ok(());
        };
        let device_id = revoked.device_id;
        let has_had = |key: PublicKey| site.devices.iter().any(|it| it.public_key == key);
        let is_meant = match (site.device(device_id), revoked.meant) {
            (Some(device), Meant::Exactly(key)) => device.public_key == key,
            // A site that has had the successor has applied this replacement, or has refused it.
            (Some(device), Meant::Current { successor, .. }) => {
                device.enrolled_at_ms <= revoked.at_ms && !successor.is_some_and(has_had)
            }
            // It was enrolled later. With its name in the record, its code cannot enrol another key.
            (
                None,
                Meant::Exactly(key)
                | Meant::Current {
                    known: Some(key), ..
                },
            ) => {
                !has_had(key)
                    && self.run(CommandBody::PutDevice(PutDevice {
                        site_code,
                        device_id,
                        public_key: key,
                        replace: None,
                    }))?
            }
            (None, Meant::Current { known: None, .. }) => false,
        };
        let command = RevokeDevice {
            site_code,
            device_id,
            order: revoked.order.clone(),
        };
        if is_meant && self.run(CommandBody::RevokeDevice(command))? {
            self.done.revocations += 1;
        }
        Ok(())
    }

    fn suspend(&mut self, site_code: SiteCode, order: Option<Suspension>) -> Result<(), CoreError> {
        let Some(order) = order.filter(|it| it.suspended) else {
            return Ok(());
        };
        let is_new = self.site(site_code)?.is_some_and(|site| {
            site.updated_at_ms <= order.at_ms && (!site.suspended || order.closed && !site.closed)
        });
        let command = CommandBody::SuspendSite {
            site_code,
            suspended: true,
            closed: order.closed,
        };
        if is_new && self.run(command)? {
            self.done.suspensions += 1;
        }
        Ok(())
    }

    fn site(&self, code: SiteCode) -> Result<Option<SiteRecord>, CoreError> {
        ledger::load(&self.overlay, &keys::site_at(&SiteKey::of(&code)))
    }

    /// Returns whether the ledger has accepted the command.
    fn run(&mut self, body: CommandBody) -> Result<bool, CoreError> {
        let batch = Batch {
            // The later time may be that of a wrong clock.
            time_ms: self.facts.clock_ms,
            commands: vec![Command {
                epoch: Epoch(0),
                body,
            }],
        };
        let (shard, version) = (self.shard, self.facts.version);
        let outcomes = ledger::apply_batch_unanswered(&mut self.overlay, shard, version, &batch)?;
        Ok(!matches!(outcomes[..], [Outcome::Error(_)]))
    }
}
