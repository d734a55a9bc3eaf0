//! The switches between today's behaviour and that of earlier cluster versions. No other file of this crate decides by a version.
//!
//! Invariants: every switch is true at the newest version, so the code behind a false one runs only until an upgrade is
//! finished, in a shard that has had no entry since, or in a replay; the version of a released switch never changes.
//!
//! To change a decision, add a switch that is named after the new behaviour. If the steps or their order differ, move the whole
//! old function to a file beside this one, and call it from the top of the new function.

use quorate_proto::{cluster::ClusterView, ids::ClusterVersion};

use crate::ledger::{facts::ShardMeta, holder::account::Account};

/// Defines each `name since VERSION;` as a method of [`ShardMeta`] that is true from that cluster version on.
macro_rules! shard_switches {
    ($($(#[$doc:meta])* $name:ident since $version:ident;)*) => {
        impl ShardMeta {
            $($(#[$doc])* pub(crate) fn $name(&self) -> bool {
                self.version >= ClusterVersion::$version
            })*
        }
    };
}

// Holders' records.
shard_switches! {
    /// Whether a record is converted when it is opened, so that each sale counts on a fixed day. Versions before 6 count sales
    /// as [`counting`](super::counting) describes.
    counts_by_fixed_days since SIXTH;

    /// Whether a record that contradicts itself is set aside. Versions before 6 fail the batch or the query that reads it.
    sets_bad_records_aside since SIXTH;

    /// Whether setting the clock back also corrects the dates in the records. Versions before 7 leave the wrong dates, which
    /// take the holder's later rations.
    redates_records since SEVENTH;

    /// Whether that includes early voids in rows of their own. Versions before 8 keep those for longer than the retention time.
    redates_void_rows since EIGHTH;

    /// Whether sales of one instant keep their order when a record is rebuilt or dated back. Versions before 8 sort those that
    /// have rows of their own by request id.
    rebuilds_in_order since EIGHTH;

    /// Whether a program may lack rules that it had before, and that stored sales still name. Versions before 2 ignore such a
    /// program, and refuse a copied row that names an unknown rule, at which their builds would stop.
    allows_dropped_rules since SECOND;

    /// Whether the replaced versions of a program are kept, to judge slips by them. Versions before 6 keep only the newest one.
    keeps_earlier_programs since SIXTH;
}

// Sales and slips.
shard_switches! {
    /// Whether a void that arrives before its sale is remembered. Versions before 3 refuse it and store nothing.
    remembers_early_voids since THIRD;

    /// Whether a settlement is reported once, after its excess was measured. Versions before 7 report it first, and then each
    /// change of its excess.
    reports_settlements_once since SEVENTH;

    /// Whether a settlement lowers the excess of its sale. Versions before 6 leave the excess as it is.
    deducts_settlements_from_excess since SIXTH;

    /// Whether the flags of a slip have a tag, and a slip that returns after a repair replaces the lines with other tags.
    /// Versions before 7 have no tags.
    tags_flags since SEVENTH;

    /// Whether a slip can also await confirmation because it may be a duplicate, and is one if its expired sale is still
    /// stored. Versions before 4 keep only slips that are too large, and ignore an expired sale when one is confirmed.
    reviews_late_slips since FOURTH;

    /// Whether confirming a slip under an earlier pepper needs the holder's ID while the slip counts towards a ration. Versions
    /// before 6 need it only for the retention time.
    needs_holder_while_slip_counts since SIXTH;

    /// Whether a slip that is too large is flagged when it is confirmed without its holder's record. Versions before 6 report
    /// it without flags.
    flags_slips_without_holder since SIXTH;

    /// Whether a grant is refused if it would lapse before the holder's next day. Versions before 7 give it.
    refuses_lapsing_grants since SEVENTH;
}

// The register.
shard_switches! {
    /// Whether a record keeps its holder's earlier rows, and whether the row was cut short. Versions before 6 keep only the
    /// present row.
    keeps_row_history since SIXTH;

    /// Whether a lapsed row is erased also without a date or between two peppers, and keeps its date if it was cut short.
    /// Versions before 6 erase as [`register`](super::register) describes.
    erases_rows_by_history since SIXTH;

    /// Whether every erased row keeps its date. Versions before 9 keep it only if the row was cut short.
    remembers_lapsed_holders since NINTH;

    /// Whether a complete file ends only holders whom a file has listed. Versions before 9 end all that it lacks.
    spares_unlisted_holders since NINTH;

    /// Whether a row has the marks of several imports, so that each can be undone. Versions before 7 keep one mark.
    remembers_several_imports since SEVENTH;

    /// Whether an undo takes an import's values out of a row's history wherever they stand. Versions before 8 take out only those
    /// that the row still has, so the others go on judging slips.
    strikes_undone_imports since EIGHTH;

    /// Whether the mark of an undone import is kept while rows of that import can arrive. Versions before 7 erase it with its
    /// row.
    keeps_marks_of_undone_imports since SEVENTH;
}

// Sites and their books.
shard_switches! {
    /// Whether a full site drops a device that was revoked long ago. Versions before 2 refuse the new device.
    forgets_revoked_devices since SECOND;

    /// Whether a site remembers when it was suspended. Versions before 6 store only whether it is.
    keeps_suspensions since SIXTH;

    /// Whether sites that sell out are counted. Versions before 5 do not count them.
    counts_sold_out_sites since FIFTH;

    /// Whether a site recognises by its request id a sale that is delivered again after a repair. Versions before 6 guess from
    /// the site's list of recent sales, and send no number of repairs.
    recognises_counted_sales since SIXTH;

    /// Whether a flagged sale is listed for its program's period. Versions before 6 list it for
    /// [`DELETION_MS`](crate::limits::DELETION_MS).
    lists_flags_for_program_period since SIXTH;

    /// Whether a site is told which of its sales await a settlement. Versions before 7 do not report that.
    lists_unsettled_sales since SEVENTH;

    /// Whether the totals of a stock are copied at the first change of each day. Versions before 6 have only running totals.
    keeps_books since SIXTH;

    /// Whether the books have the share of each program, unsettled sales and corrections. Versions before 7 book as
    /// [`deliveries`](super::deliveries) describes.
    keeps_books_by_program since SEVENTH;

    /// Whether the books follow the site's lists, so a flagged sale that moves goods is listed at any age. Versions before 7
    /// keep both apart, and do not list a sale that is too old.
    books_follow_lists since SEVENTH;

    /// Whether an accepted difference of a stock is entered in the books. Versions before 7 only store it.
    books_accepted_differences since SEVENTH;
}

// Reports and the feed.
shard_switches! {
    /// Whether the feed can be switched on. Versions before 6 have none.
    has_feed since SIXTH;

    /// Whether the feed has an event when the excess of a sale changes. Versions before 7 report that only to the site.
    feeds_changed_flags since SEVENTH;

    /// Whether the feed has the reference that the holder had at the time of the sale. Versions before 7 send the present one.
    feeds_reference_at_sale since SEVENTH;

    /// Whether old daily counts are erased only as far as the trusted time agrees. Versions before 7 go by the date of a new
    /// sale alone.
    erases_counts_by_trusted_time since SEVENTH;
}

// Sweeps and restores.
shard_switches! {
    /// Whether rows are erased by sweeps and the trusted time. Versions before 4 erase by the shard's clock, and only when a
    /// command writes to the same holder or site.
    sweeps since FOURTH;

    /// Whether a sweep deletes a record whose copy to a new pepper is incomplete. Versions before 6 sweep it like any other.
    discards_half_copies since SIXTH;

    /// Whether a sweep skips a record that is set aside, is being copied, or is being deleted with its pepper. Versions before
    /// 6 open it like any other.
    skips_changing_records since SIXTH;

    /// Whether a sweep skips a holder's row that the same command has erased already. Versions before 6 open the record again.
    skips_erased_rows since SIXTH;

    /// Whether an empty record marks a finished copy for as long as its program needs the previous pepper. Versions before 6
    /// keep it for a fixed time, or without a limit if the program lists limits.
    marks_copies_for_program_period since SIXTH;

    /// Whether a restore replaces the guards of imports with the backup's, even if that has none. Versions before 6 do not
    /// delete the stored ones.
    restores_import_guards since SIXTH;

    /// Whether a restore accepts the shares of programs, counted lines and the work of the help desk. Versions before 7 refuse
    /// those rows.
    restores_shares_and_desk_work since SEVENTH;
}

/// Switches of an open account. They go by the form of its record, which [`Account::open`] converts from version 6 on.
impl Account {
    /// Whether each sale counts on a fixed day, in the sums of the record. Versions before 6 count sales as
    /// [`counting`](super::counting) describes.
    pub(crate) const fn counts_by_fixed_days(&self) -> bool {
        self.is_converted()
    }

    /// Whether the record knows how many of its entries have rows of their own. Versions before 6 have no such count to check.
    pub(crate) const fn counts_own_rows(&self) -> bool {
        self.is_converted()
    }

    /// Whether every void that has arrived before its sale is kept until it expires. Versions before 6 drop the oldest when
    /// there are too many.
    pub(crate) const fn keeps_all_early_voids(&self) -> bool {
        self.is_converted()
    }

    /// Whether a void that names a denied sale is remembered like an early one. Versions before 6 store nothing.
    pub(crate) const fn remembers_voids_of_denials(&self) -> bool {
        self.is_converted()
    }

    /// Whether the limit of a site's voids also counts sales that have rows of their own. Versions before 6 count only those in
    /// the record.
    pub(crate) const fn counts_voids_outside_record(&self) -> bool {
        self.is_converted()
    }

    /// Whether flagged sales are measured again after a settlement or a void. Versions before 6 never change an excess.
    pub(crate) const fn follows_flags(&self) -> bool {
        self.is_converted()
    }

    /// Whether a sale that a slip raises is measured like any other. Versions before 6 store the excess in the settlement.
    pub(crate) const fn measures_raised_sales(&self) -> bool {
        self.is_converted()
    }

    /// Whether every irregular slip keeps the detail of its denial. Versions before 6 keep it only for a slip with terms.
    pub(crate) const fn details_all_irregularities(&self) -> bool {
        self.is_converted()
    }

    /// Whether a slip of the same day settles its grant also after that has expired. Versions before 6 settle it only inside
    /// the retention time.
    pub(crate) const fn settles_expired_grants(&self) -> bool {
        self.is_converted()
    }

    /// Whether a slip that awaits confirmation is kept with its grant and its holder's row, and is rejected when that grant is
    /// undone. Versions before 6 keep only the slip, and look for its sale by the request id alone.
    pub(crate) const fn keeps_context_of_slips(&self) -> bool {
        self.is_converted()
    }

    const fn is_converted(&self) -> bool {
        self.record.usage.is_some()
    }
}

// Switches that are also needed where there are no facts of a shard.

/// Whether a slip awaits confirmation for as long as it takes, even after its pepper is retired. Versions before 4 let it
/// expire with the retention time.
pub(crate) fn keeps_awaited_slips(version: ClusterVersion) -> bool {
    version >= ClusterVersion::FOURTH
}

/// Whether a shard notes the restores, repairs and changes of time that affect its books. Versions before 7 have no such
/// notes.
pub(crate) fn keeps_book_notes(version: ClusterVersion) -> bool {
    version >= ClusterVersion::SEVENTH
}

// Switches of the system shard.

/// Whether a node with a new disk joins at once, and only the shards that need its old disk wait. Versions before 2 make
/// the whole node wait, and then give up all its replicas.
pub(crate) fn tracks_absent_disks(view: &ClusterView) -> bool {
    view.cluster_version >= ClusterVersion::SECOND
}

/// Whether a new version of a program may drop rules that ended long ago. Versions before 2 require every rule to stay.
pub(crate) fn drops_ended_rules(view: &ClusterView) -> bool {
    view.cluster_version >= ClusterVersion::SECOND
}

/// Whether adding a program leaves the default as it is. Versions before 3 take the program whose id sorts first.
pub(crate) fn pins_default_program(view: &ClusterView) -> bool {
    view.cluster_version >= ClusterVersion::THIRD
}

/// Whether the cluster remembers a decision to have no archive. Versions before 9 only stop expecting one.
pub(crate) fn remembers_declined_archive(view: &ClusterView) -> bool {
    view.cluster_version >= ClusterVersion::NINTH
}

/// Whether shards can be repaired. Versions before 4 refuse a repair.
pub(crate) fn can_repair(view: &ClusterView) -> bool {
    view.cluster_version >= ClusterVersion::FOURTH
}

/// Whether a new product must have the decimals that it had in removed programs. Versions before 6 compare it only with
/// present programs.
pub(crate) fn checks_products_of_removed_programs(view: &ClusterView) -> bool {
    view.cluster_version >= ClusterVersion::SIXTH
}

/// Whether a program from a backup keeps the number of its version. Versions before 6 number it like a new version.
pub(crate) fn restores_program_numbers(view: &ClusterView) -> bool {
    view.cluster_version >= ClusterVersion::SIXTH
}

/// Whether a removed program keeps its products. Versions before 6 drop them.
pub(crate) fn keeps_products_of_removed_programs(view: &ClusterView) -> bool {
    view.cluster_version >= ClusterVersion::SIXTH
}

/// Whether a removed program also keeps its time zone. Versions before 7 drop it.
pub(crate) fn keeps_zone_of_removed_programs(view: &ClusterView) -> bool {
    view.cluster_version >= ClusterVersion::SEVENTH
}

/// Whether the cluster returns to its placement goal by itself, and keeps the leaders that operators choose. Versions before 8 place
/// replicas and leaders only during an operation.
pub(crate) fn keeps_placement_goal(view: &ClusterView) -> bool {
    view.cluster_version >= ClusterVersion::EIGHTH
}

/// Whether retiring a pepper early is offered to the operator, and noted in the view. Versions before 6 do neither.
pub(crate) fn can_abandon_sales(view: &ClusterView) -> bool {
    view.cluster_version >= ClusterVersion::SIXTH
}
