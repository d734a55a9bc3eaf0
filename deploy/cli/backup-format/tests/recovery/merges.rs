//! Restores across merges.

use quorate_proto::merge::Merge;

use super::*;

impl Scene {
    /// Freezes the shards with these ids, one after the other.
    fn freeze(&mut self, parts: [u32; 2]) -> Merge {
        let merge = Merge {
            parts: parts.map(ShardId),
            new_shard: self.next_shard(),
            replicas: Vec::new(),
        };
        for part in merge.parts {
            self.commit(part, CommandBody::Freeze(merge.clone()));
        }
        merge
    }

    /// Starts the new shard, as a node does.
    fn finish(&mut self, merge: &Merge) {
        let mut index = 0;
        for part in merge.parts {
            let mut run = self.unread.remove(&part).unwrap();
            index = index.max(run.last().index);
            run.entries.push(LogEntry {
                id: EntryId::END,
                batch: None,
            });
            self.ended.push(run);
        }
        let mut overlay = Overlay::new(&self.rows);
        ledger::merge(&mut overlay, &merge.parts, merge.new_shard, None).unwrap();
        self.write(overlay.into_writes());
        let run = LogRun::empty(merge.new_shard, EntryId::after_split(index));
        self.unread.insert(merge.new_shard, run);
    }

    fn merge(&mut self, parts: [u32; 2]) {
        let merge = self.freeze(parts);
        self.finish(&merge);
    }

    /// In ring order, the shards 1, 3, 2 and 4, and a base of them.
    fn with_four_shards() -> Self {
        let mut scene = Self::new();
        for shard in [1, 1, 2] {
            scene.split(ShardId(shard));
        }
        // A copy says where its log goes on only if the shard has had an entry.
        for shard in (1..=4).map(ShardId) {
            scene.commit(shard, CommandBody::PutSites(Vec::new()));
        }
        scene.work(4);
        scene.base();
        scene
    }
}

#[test]
fn every_instant_is_restored_across_merges_splits_and_bases() {
    let mut scene = Scene::with_four_shards();
    let mut states = Vec::new();
    for step in 0..40 {
        match step {
            4 => scene.merge([3, 2]),
            9 => scene.split(ShardId(5)),
            // The archiver has not seen shard 6 or 7 before they end.
            10 => scene.merge([6, 4]),
            11 => scene.merge([5, 7]),
            30 => scene.merge([1, 8]),
            _ => scene.add_site(),
        }
        states.push((scene.now_ms, scene.state()));
        if step % 4 == 0 {
            assert_eq!(scene.ship(), Some(0), "a merge is no gap");
        }
        if step == 20 {
            scene.base();
        }
    }
    scene.ship();
    for (at_ms, state) in &states {
        assert!(scene.restored(Some(*at_ms)) == *state, "{at_ms}");
    }
    let recovery = scene.recover(None).unwrap();
    assert_eq!(recovery.complete_until_ms(), scene.now_ms);
}

#[test]
fn a_base_may_have_frozen_shards_and_only_merged_copies_are_replayed_together() {
    let mut scene = Scene::with_four_shards();
    let merge = scene.freeze([3, 2]);
    scene.ship();
    scene.base();
    scene.finish(&merge);
    scene.work(6);
    assert!(scene.restored(None) == scene.state());
    let recovery = scene.recover(None).unwrap();
    assert_eq!(Vec::from_iter(recovery.groups().map(<[_]>::len)), [1, 2, 1]);
}

#[test]
fn the_log_ends_before_a_merge_if_the_end_of_a_part_is_missing() {
    let mut scene = Scene::with_four_shards();
    scene.ship();
    let complete_ms = scene.now_ms;
    scene.merge([3, 2]);
    scene.ended[1] = LogRun::empty(ShardId(2), EntryId::END);
    assert!(scene.ship() > Some(0), "a gap");
    scene.work(3);
    assert_eq!(scene.log_end(Some(scene.now_ms)), (complete_ms, false));
}

#[test]
fn a_merged_shard_is_forgotten_without_a_gap_only_after_its_end_is_stored() {
    for is_stored in [true, false] {
        let mut scene = Scene::with_four_shards();
        scene.merge([3, 2]);
        if is_stored {
            scene.ship();
        }
        let left = scene.unread.keys().copied().collect();
        scene
            .collector
            .set_cluster(&left, ClusterSettings::default());
        assert_eq!(scene.ship() == Some(0), is_stored);
    }
}

#[test]
fn an_archive_that_ends_before_a_merge_has_the_parts_of_the_new_shard() {
    let mut scene = Scene::with_four_shards();
    scene.work(6);
    let recovery = scene.recover(None).unwrap();
    let copies = &recovery.base().manifest.shards;
    let mut replayed = block_on(recovery.replay_all(&scene.archive, copies)).unwrap();
    scene.merge([3, 2]);
    let (new, range) = (ShardId(5), scene.range(ShardId(5)));
    let (_, part) = range
        .split_at(RingPosition(range.first().get() + 1))
        .unwrap();
    assert_eq!(replayed.merge(part, new).unwrap(), None);
    assert_eq!(replayed.merge(range, new).unwrap().unwrap().range, range);
    let is_site = |key: &[u8]| StateKind::of(key) == Some(StateKind::Site);
    let archived = replayed.rows(new).filter(|(key, _)| is_site(key)).count();
    let in_range = |key: &&Vec<u8>| is_site(key) && range.contains(keys::position_of(key).unwrap());
    assert_eq!(archived, scene.rows.keys().filter(in_range).count());
    assert!(archived > 0);
}
