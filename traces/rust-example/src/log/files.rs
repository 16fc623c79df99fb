//! Reads and writes the log's files.

use anyhow::Result;
use serde::{Serialize, de::DeserializeOwned};

use super::disk::parent;
use super::{Batch, Bug, Log};

pub const CHECKPOINT: &str = "state/checkpoint";
pub const BOOKMARK: &str = "offsets/consumer";
pub const RECORD: &str = "purge/record";
pub const MARKER: &str = "purge/marker";
const DATA: &str = "data";

/// A segment holds the batches that begin within this many offsets.
const SEGMENT_OFFSETS: i64 = 8;

fn segment(epoch: u64, batch: &Batch) -> String {
    format!("{DATA}/{epoch}-{:04}.log", batch.base / SEGMENT_OFFSETS)
}

impl Log {
    pub(super) fn load<T: DeserializeOwned>(&self, path: &str) -> Result<Option<T>> {
        Ok(self.disk.read(path).map(serde_json::from_str).transpose()?)
    }

    /// Replaces a file atomically and durably.
    pub(super) fn replace(&mut self, path: &str, value: impl Serialize) -> Result<()> {
        let temporary = format!("{path}.tmp");
        self.disk.write(&temporary, 0, &serde_json::to_string(&value)?)?;
        self.disk.sync(&temporary)?;
        self.disk.rename(&temporary, path)?;
        if path == MARKER && self.has(Bug::MarkerNotDurable) {
            return Ok(());
        }
        self.disk.sync_directory(parent(path))
    }

    pub(super) fn write_bookmark(&mut self, bookmark: Option<i64>) -> Result<()> {
        self.bookmark = bookmark;
        if let Some(offset) = bookmark {
            return self.replace(BOOKMARK, offset);
        }
        if self.disk.read(BOOKMARK).is_some() {
            self.disk.remove(BOOKMARK)?;
        } else if self.has(Bug::RepeatedCleanupSkipsSync) {
            return Ok(());
        }
        // An earlier attempt may have removed the file, and failed here.
        self.disk.sync_directory(parent(BOOKMARK))
    }

    pub(super) fn write_batch(&mut self, epoch: u64, batch: &Batch) -> Result<()> {
        self.disk.write(&segment(epoch, batch), usize::MAX, &(serde_json::to_string(batch)? + "\n"))
    }

    pub(super) fn sync_segments(&mut self, epoch: u64) -> Result<()> {
        for path in self.segments(epoch) {
            self.disk.sync(&path)?;
        }
        self.disk.sync_directory(DATA)
    }

    /// Writes a checkpoint. The messages are synced before the state that refers to them.
    pub(super) fn save(&mut self) -> Result<()> {
        self.sync_segments(self.record.epoch)?;
        self.replace(CHECKPOINT, self.state)?;
        self.remove_obsolete()
    }

    /// Removes the segments that hold none of the batches.
    pub(super) fn remove_obsolete(&mut self) -> Result<()> {
        for path in self.disk.list(DATA) {
            if !self.batches.iter().any(|batch| segment(self.record.epoch, batch) == path) {
                self.disk.remove(&path)?;
            }
        }
        self.disk.sync_directory(DATA)
    }

    /// Loads the batches of the current epoch, and cuts off those that the state does not cover.
    pub(super) fn load_segments(&mut self) -> Result<()> {
        self.batches.clear();
        for path in self.segments(self.record.epoch) {
            let text = self.disk.read(&path).unwrap_or_default().to_owned();
            let mut length = 0;
            for line in text.split_inclusive('\n') {
                let batch: Batch = serde_json::from_str(line)?;
                if batch.base >= self.state.end {
                    self.disk.write(&path, length, "")?;
                    break;
                }
                length += line.len();
                if batch.end() > self.state.start {
                    self.batches.push(batch);
                }
            }
        }
        Ok(())
    }

    fn segments(&self, epoch: u64) -> Vec<String> {
        let prefix = format!("{DATA}/{epoch}-");
        self.disk.list(DATA).into_iter().filter(|path| path.starts_with(&prefix)).collect()
    }
}
