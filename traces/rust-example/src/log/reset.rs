//! Purges, re-creations and installs, which all replace the whole log.

use anyhow::Result;
use serde::{Deserialize, Serialize};

use super::files::{CHECKPOINT, MARKER, RECORD};
use super::{Bug, Log, Snapshot, State};
use crate::driver::Op;

/// Describes a reset completely, so that a recovery can repeat its work.
#[derive(Clone, Copy, Deserialize, Serialize)]
pub struct Record {
    /// Counts this replica's resets, and names the segments that follow the last one.
    pub epoch: u64,
    pub incarnation: u64,
    pub generation: u64,
    /// The op of the last purge or re-creation. A replay skips the ops up to this one.
    pub cutoff: usize,
    pub(super) state: State,
    pub bookmark: Option<i64>,
}

impl Default for Record {
    fn default() -> Self {
        Self { epoch: 0, incarnation: 1, generation: 0, cutoff: 0, state: State::default(), bookmark: None }
    }
}

impl Record {
    pub fn is_later_than(&self, other: &Self) -> bool {
        (self.incarnation, self.generation) > (other.incarnation, other.generation)
    }
}

/// The work of a reset, in order. Each stage can be repeated.
#[derive(Clone, Copy, PartialEq)]
pub enum Stage {
    Record,
    Messages,
    Bookmark,
    Marker,
}

impl Log {
    pub(super) fn purge(&mut self, op: &Op) -> Result<()> {
        if op.generation <= self.record.generation && !self.has(Bug::RetryWipesFreshMessages) {
            return Ok(());
        }
        if self.has(Bug::RemovesSegmentsFirst) {
            self.batches.clear();
            self.remove_obsolete()?;
        }
        let bookmark = self.bookmark.filter(|_| self.has(Bug::BookmarkSurvivesPurge));
        let (incarnation, generation) = (op.incarnation, op.generation);
        self.reset(Record { incarnation, generation, cutoff: op.number, bookmark, ..Record::default() })
    }

    pub(super) fn recreate(&mut self, op: &Op) -> Result<()> {
        if op.incarnation == self.record.incarnation {
            return Ok(());
        }
        let generation = if self.has(Bug::RecreationInheritsPurgeRecord) { self.record.generation } else { 0 };
        self.reset(Record { incarnation: op.incarnation, generation, cutoff: op.number, ..Record::default() })
    }

    /// Writes the snapshot's segments beside the present ones, and then switches to them.
    pub(super) fn install_snapshot(&mut self, Snapshot { mut record, batches }: Snapshot) -> Result<()> {
        match self.options.bug {
            Some(Bug::BookmarkSurvivesSnapshot) if record.is_later_than(&self.record) => {
                record.bookmark = record.bookmark.or(self.bookmark);
            }
            Some(Bug::CutoffSurvivesShorterSnapshot) => record.cutoff = record.cutoff.max(self.record.cutoff),
            Some(Bug::InstallCannotRollBack) => {
                self.reset(Record { state: State::default(), bookmark: None, ..self.record })?
            }
            _ => {}
        }
        self.save()?; // which removes what a failed install has left
        let epoch = self.record.epoch + 1;
        batches.iter().try_for_each(|batch| self.write_batch(epoch, batch))?;
        self.sync_segments(epoch)?;
        self.reset(record)
    }

    fn reset(&mut self, record: Record) -> Result<()> {
        self.record = Record { epoch: self.record.epoch + 1, ..record };
        self.owed = Some(Stage::Record);
        self.finish_reset()
    }

    /// Repeats the work of the last reset, which a crash has interrupted.
    pub(super) fn repeat_reset(&mut self) -> Result<()> {
        if self.has(Bug::RecoveryWritesMarkerFirst) {
            self.replace(MARKER, self.record.epoch)?;
        }
        self.owed = Some(Stage::Messages);
        self.finish_reset()
    }

    /// Does the work that is owed, if any. After an error, the failed stage is still owed.
    pub(super) fn finish_reset(&mut self) -> Result<()> {
        while let Some(stage) = self.owed {
            self.owed = match stage {
                Stage::Record => self.replace(RECORD, self.record).map(|()| Some(Stage::Messages)),
                Stage::Messages => self.switch_messages().map(|()| Some(Stage::Bookmark)),
                Stage::Bookmark => self.switch_bookmark().map(|()| Some(Stage::Marker)),
                Stage::Marker => self.replace(MARKER, self.record.epoch).map(|()| None),
            }?;
        }
        Ok(())
    }

    fn switch_messages(&mut self) -> Result<()> {
        self.state = self.record.state;
        self.load_segments()?;
        self.replace(CHECKPOINT, self.state)?;
        self.remove_obsolete()
    }

    fn switch_bookmark(&mut self) -> Result<()> {
        self.bookmark = self.record.bookmark;
        match self.options.bug {
            Some(Bug::BookmarkReturnsAfterCrash) if self.bookmark.is_none() => Ok(()),
            Some(Bug::GenerationAdvancesAfterFailedCleanup) => self.write_bookmark(self.bookmark).or(Ok(())),
            _ => self.write_bookmark(self.bookmark),
        }
    }

    /// Durably forgets the op numbers of a journal that is lost.
    pub(super) fn restart_numbers(&mut self) -> Result<()> {
        if !self.has(Bug::CutoffRestoredWithoutJournal) {
            self.record.cutoff = 0;
        }
        self.state.applied = 0;
        self.replace(RECORD, self.record)?;
        self.replace(CHECKPOINT, self.state)
    }
}
