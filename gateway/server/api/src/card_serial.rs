//! Chooses the serial below which a block stops a holder's cards. Pure.
//!
//! Cards are not stored, so a cluster that has lost a block does not know the serial of the card that was printed after it. Such a
//! cluster takes the serial from the ledger's time, which is above every count of blocks, and above every serial of an earlier time.

use quorate_proto::cluster::ClusterView;

/// 2020-01-01T00:00Z, Unix milliseconds. Seconds since then fit a signed integer of 32 bits until 2088.
const EPOCH_MS: i64 = 1_577_836_800_000;

/// What the cluster knows of a holder's cards.
#[derive(Clone, Copy, Debug)]
pub struct KnownCards {
    /// The lowest serial that is valid.
    pub valid_from: u32,
    /// The serial of the card that names the holder in this call. Its signature is checked, so it was issued.
    pub shown: Option<u32>,
    /// See [`ClusterView::may_have_lost_writes`].
    pub may_have_lost_blocks: bool,
    /// The ledger's time, Unix milliseconds.
    pub now_ms: i64,
}

/// The serial by which a portal names a holder's cards: no card that was ever printed has a higher one.
///
/// A portal's replacement blocks the cards up to the serial that it names, so it has the same effect whenever it is repeated, also
/// after a restore. Only this number changes with a loss.
pub(crate) fn highest_serial(valid_from: u32, view: &ClusterView, now_ms: i64) -> u32 {
    if view.may_have_lost_writes() {
        valid_from.max(serial_at(view.loss_dated_ms.unwrap_or(now_ms)))
    } else {
        valid_from
    }
}

fn serial_at(at_ms: i64) -> u32 {
    // A clock outside this range is wrong, and must not use up the holder's serials.
    let seconds = i32::try_from(at_ms.saturating_sub(EPOCH_MS) / 1000);
    seconds.unwrap_or(0).try_into().unwrap_or(0)
}

impl KnownCards {
    /// The highest serial that is known to be on a valid card, or to be next.
    fn newest(self) -> u32 {
        self.valid_from.max(self.shown.unwrap_or(0))
    }

    /// The `below_serial` of the log command for that of a request.
    ///
    /// # Errors
    /// The request asks for more than all cards; the error is the lowest serial that no card has.
    pub fn block_below(self, asked: u32) -> Result<u32, u32> {
        // The request is repeated, or names a card that was replaced. The replacement must stay valid.
        if (1..=self.valid_from).contains(&asked) {
            return Ok(asked);
        }
        let unused = self.first_unused();
        if asked > unused {
            return Err(unused);
        }
        Ok(unused)
    }

    fn first_unused(self) -> u32 {
        let next = self.newest().saturating_add(1);
        // A card above the row proves a loss that the view does not record, such as disks that were copied back.
        if !self.may_have_lost_blocks && self.newest() == self.valid_from {
            return next;
        }
        next.max(serial_at(self.now_ms))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: u32 = 200_000_000;

    fn cards(valid_from: u32, shown: Option<u32>, may_have_lost_blocks: bool) -> KnownCards {
        KnownCards {
            valid_from,
            shown,
            may_have_lost_blocks,
            now_ms: EPOCH_MS + i64::from(NOW) * 1000,
        }
    }

    #[test]
    fn a_block_stops_every_card_that_may_have_been_printed() {
        // The row, the card that is shown, whether blocks may be lost, the request, and the result.
        for (row, shown, has_lost, asked, expected) in [
            // A whole history counts.
            (0, None, false, 1, Ok(1)),
            (2, None, false, 0, Ok(3)),
            (2, Some(2), false, 3, Ok(3)),
            (2, None, false, 4, Err(3)),
            // Otherwise the time decides.
            (0, None, true, 1, Ok(NOW)),
            (0, None, true, 0, Ok(NOW)),
            (0, Some(0), true, 1, Ok(NOW)),
            (0, Some(NOW - 9), true, NOW - 8, Ok(NOW)),
            (0, Some(4), false, 5, Ok(NOW)),
            (0, None, true, NOW + 1, Err(NOW)),
            // The caller read the row before a repair.
            (0, None, true, 3, Ok(NOW)),
            // A repeated request, and a card that was replaced.
            (NOW - 1, None, true, 1, Ok(1)),
            (NOW - 1, Some(7), true, 8, Ok(8)),
            // A second block within a second, and serials from a clock that was ahead.
            (NOW, None, true, NOW + 1, Ok(NOW + 1)),
            (0, Some(NOW + 500), true, 1, Ok(NOW + 501)),
        ] {
            let cards = cards(row, shown, has_lost);
            assert_eq!(cards.block_below(asked), expected, "{cards:?}, {asked}");
        }
    }

    #[test]
    fn an_impossible_time_does_not_use_up_the_serials() {
        for now_ms in [i64::MIN, 0, EPOCH_MS + 4_000_000_000_000, i64::MAX] {
            let cards = KnownCards {
                now_ms,
                ..cards(3, None, true)
            };
            assert_eq!(cards.block_below(4), Ok(4), "{now_ms}");
        }
    }
}
