//! A small log that supports both kinds of purge, with bugs that can be switched on.
//!
//! ```text
//! state/checkpoint         the offsets and the last applied op
//! data/<epoch>-<n>.log     a segment: one line for each batch
//! offsets/consumer         the bookmark, if there is one
//! purge/record             the last reset, written before its work
//! purge/marker             the epoch of the last reset whose work is complete
//! ```
//!
//! A purge, a re-creation and an install are each a *reset*, which starts a new epoch. A recovery repeats the work of a
//! reset that has a record and no marker. Messages above the checkpoint are dropped in a recovery.

mod disk;
mod files;
mod options;
mod reset;

use anyhow::{Result, anyhow};
use serde::{Deserialize, Serialize};

use crate::driver::{Failure, Fault, Op, Partition, Reply, View};
use disk::Disk;
use files::{BOOKMARK, CHECKPOINT, MARKER, RECORD};
pub use options::{Bug, Options};
use reset::{Record, Stage};

#[derive(Clone, Copy, Default, Deserialize, Serialize)]
struct State {
    applied: usize,
    start: i64,
    end: i64,
}

#[derive(Clone, Deserialize, Serialize)]
struct Batch {
    base: i64,
    messages: Vec<String>,
}

#[derive(Clone)]
pub struct Snapshot {
    record: Record,
    batches: Vec<Batch>,
}

#[derive(Default)]
pub struct Log {
    options: Options,
    disk: Disk,
    record: Record,
    state: State,
    /// The batches that end above the start. The first may begin below it.
    batches: Vec<Batch>,
    bookmark: Option<i64>,
    /// The stage at which the work of the last reset has failed.
    owed: Option<Stage>,
    cached_snapshot: Option<Snapshot>,
}

impl Log {
    pub fn create(options: Options) -> Result<Self> {
        Ok(Self { options, ..Self::default() })
    }

    fn has(&self, bug: Bug) -> bool {
        self.options.bug == Some(bug)
    }

    fn append(&mut self, messages: &[String]) -> Result<()> {
        let batch = Batch { base: self.state.end, messages: messages.to_vec() };
        self.write_batch(self.record.epoch, &batch)?;
        self.state.end = batch.end();
        self.batches.push(batch);
        if self.options.durable_appends && !self.has(Bug::AppendNotDurable) {
            self.save()?;
        }
        Ok(())
    }

    /// Makes the messages durable first, so that no crash leaves the bookmark ahead of them.
    fn store_bookmark(&mut self, bookmark: Option<i64>) -> Result<()> {
        if !self.has(Bug::BookmarkStoredBeforeCheckpoint) {
            self.save()?;
        }
        self.write_bookmark(bookmark)
    }

    fn delete_records(&mut self, offset: i64) -> Reply<Option<i64>> {
        let everything = offset == -1 || offset < -1 && self.has(Bug::NegativeOffsetDeletesEverything);
        let cutoff = if everything { self.state.end } else { offset };
        if !(0..=self.state.end).contains(&cutoff) {
            return match self.options.bug {
                Some(Bug::InvalidOffsetSucceeds) => Ok(Some(self.state.start)),
                Some(Bug::InvalidOffsetHasWatermark) => Err(Failure::Invalid { watermark: Some(self.state.start) }),
                _ => Err(Failure::Invalid { watermark: None }),
            };
        }
        let split = self.batches.iter().find(|batch| batch.end() > cutoff && self.has(Bug::DeletionStopsAtBatch));
        let start = self.state.start.max(split.map_or(cutoff, |batch| batch.base.min(cutoff)));
        self.state.start = start;
        if self.has(Bug::CutRemovesWholeBatch) {
            self.batches.retain(|batch| batch.base >= start);
        }
        self.batches.retain(|batch| batch.end() > start);
        // Even a deletion without an effect is saved, because it may be the retry of one whose save has failed.
        if !self.has(Bug::StartStoredLazily) {
            self.save()?;
        }
        Ok(Some(start))
    }

    fn apply_write(&mut self, op: &Op) -> Result<()> {
        match op.kind.as_str() {
            "append" => {
                self.state.applied = op.number;
                self.append(&op.messages)
            }
            "storeBookmark" if op.generation == self.record.generation => self.store_bookmark(Some(op.offset)),
            "deleteBookmark" => self.store_bookmark(None),
            "storeBookmark" | "noop" => Ok(()),
            kind => Err(anyhow!("unknown kind of op {kind:?}")),
        }
    }
}

impl Partition for Log {
    type Snapshot = Snapshot;

    fn apply(&mut self, op: &Op) -> Reply<Option<i64>> {
        let accepts = self.owed == Some(Stage::Bookmark) && self.has(Bug::AcceptsBookmarkWhileCleanupIsOwed);
        if self.owed.is_some() && op.removes() {
            self.finish_reset()?;
        } else if self.owed.is_some() && !accepts {
            return Err(Failure::Refused);
        }
        let mut watermark = None;
        if op.number > self.record.cutoff && op.incarnation >= self.record.incarnation {
            match op.kind.as_str() {
                "purge" => self.purge(op)?,
                "recreate" => self.recreate(op)?,
                "deleteRecords" => {
                    self.state.applied = self.state.applied.max(op.number);
                    watermark = self.delete_records(op.offset)?;
                }
                // A write changes the memory before the disk, so only a recovery undoes one that has failed.
                _ => self.apply_write(op).map_err(Failure::Stopped)?,
            }
        } else if op.kind == "deleteRecords" {
            watermark = Some(self.state.start);
        }
        self.state.applied = self.state.applied.max(op.number);
        Ok(watermark)
    }

    fn checkpoint(&mut self) -> Reply {
        Ok(self.save()?)
    }

    fn snapshot(&mut self) -> Reply<Snapshot> {
        let record = Record { state: self.state, bookmark: self.bookmark, ..self.record };
        let snapshot = Snapshot { record, batches: self.batches.clone() };
        if self.has(Bug::SendsCachedSnapshot) {
            return Ok(self.cached_snapshot.get_or_insert(snapshot).clone());
        }
        Ok(snapshot)
    }

    fn install(&mut self, snapshot: Snapshot) -> Reply {
        self.finish_reset()?;
        if self.options.purges_before_install && snapshot.record.is_later_than(&self.record) {
            return Err(Failure::Refused);
        }
        Ok(self.install_snapshot(snapshot)?)
    }

    fn crash(&mut self, power: bool) -> Reply {
        *self = Self { options: self.options, disk: std::mem::take(&mut self.disk), ..Self::default() };
        if power {
            self.disk.lose_power();
        }
        Ok(())
    }

    fn recover(&mut self, _journal: &[Op], lost: bool) -> Reply {
        // A process crash can leave a rename that is visible but not durable.
        if !self.has(Bug::RecoveryTrustsCache) {
            self.disk.sync_directory(disk::parent(CHECKPOINT))?;
        }
        if !self.has(Bug::MarkerNotDurable) {
            self.disk.sync_directory(disk::parent(RECORD))?;
        }
        self.record = self.load(RECORD)?.unwrap_or_default();
        if self.load(MARKER)?.unwrap_or(0) < self.record.epoch {
            self.repeat_reset()?;
        }
        self.state = self.load(CHECKPOINT)?.unwrap_or_default();
        self.bookmark = self.load(BOOKMARK)?;
        self.load_segments()?;
        match self.options.bug {
            Some(Bug::ReplaysOpsBeforePurge) => self.record.cutoff = 0,
            Some(Bug::StartNotStored) => self.state.start = self.batches.first().map_or(self.state.end, |b| b.base),
            Some(Bug::EndFallsToZero) => self.state.end = self.batches.last().map_or(0, Batch::end),
            Some(Bug::BookmarkStoredBeforeCheckpoint) => {
                let clamped = self.bookmark.map(|offset| offset.min(self.state.end - 1)).filter(|&offset| offset >= 0);
                self.write_bookmark(clamped)?;
            }
            _ => {}
        }
        if lost {
            self.restart_numbers()?;
        }
        Ok(self.remove_obsolete()?)
    }

    fn replay(&mut self, journal: &[Op]) -> Reply {
        for op in journal.iter().skip(self.state.applied) {
            match self.apply(op) {
                Ok(_) | Err(Failure::Invalid { .. }) => {}
                Err(failure) => return Err(failure),
            }
        }
        Ok(())
    }

    fn view(&mut self) -> Reply<View> {
        let State { start, end, .. } = self.state;
        let lowest = if self.has(Bug::DeletionRaisesBookmark) { start - 1 } else { 0 };
        let bookmark = self.bookmark.map_or(-1, |offset| offset.max(lowest));
        Ok(View { start, end, messages: self.read(start)?, bookmark })
    }

    fn read(&mut self, from: i64) -> Reply<Vec<String>> {
        if from < self.state.start {
            return Err(Failure::Refused);
        }
        let batches = self.batches.iter().filter(|batch| batch.end() > from);
        Ok(batches.flat_map(|batch| &batch.messages[(from - batch.base).max(0) as usize..]).cloned().collect())
    }

    fn arm(&mut self, fault: Fault) {
        self.disk.arm(fault);
    }

    fn disarm(&mut self) -> Option<String> {
        self.disk.disarm()
    }
}

impl Batch {
    fn end(&self) -> i64 {
        self.base + self.messages.len() as i64
    }
}
