//! A directory of real files that can crash before any change.
//!
//! Crashes are simulated within the process, so this type only records where a real log would call
//! fsync. A power loss undoes the appends that were not synced. Other changes are durable at once.

use std::{collections::BTreeMap, fs, io::Write, mem, path::PathBuf};

use anyhow::{Result, ensure};
use tempfile::TempDir;

pub struct Disk {
    dir: TempDir,
    /// The durable length of each file that has grown since the last sync.
    unsynced: BTreeMap<String, u64>,
    changes_until_crash: Option<usize>,
    crashed: bool,
}

impl Disk {
    pub fn new() -> Result<Self> {
        Ok(Self { dir: TempDir::new()?, unsynced: BTreeMap::new(), changes_until_crash: None, crashed: false })
    }

    /// Returns the names of all files in sorted order.
    pub fn list(&self) -> Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(&self.dir)? {
            names.push(entry?.file_name().to_string_lossy().into_owned());
        }
        names.sort();
        Ok(names)
    }

    pub fn read(&self, name: &str) -> Result<String> {
        Ok(fs::read_to_string(self.path(name))?)
    }

    pub fn append(&mut self, name: &str, text: &str) -> Result<()> {
        self.crash_point()?;
        let mut file = fs::File::options().create(true).append(true).open(self.path(name))?;
        self.unsynced.entry(name.into()).or_insert(file.metadata()?.len());
        Ok(file.write_all(text.as_bytes())?)
    }

    pub fn sync(&mut self) -> Result<()> {
        self.crash_point()?;
        self.unsynced.clear();
        Ok(())
    }

    /// Replaces a file's contents. No crash point lies within this change.
    pub fn replace(&mut self, name: &str, text: &str) -> Result<()> {
        self.crash_point()?;
        self.unsynced.remove(name);
        let mut file = self.open(name)?;
        file.write_all(text.as_bytes())?;
        Ok(file.set_len(text.len() as u64)?)
    }

    pub fn remove(&mut self, name: &str) -> Result<()> {
        self.crash_point()?;
        self.unsynced.remove(name);
        Ok(fs::remove_file(self.path(name))?)
    }

    /// Lets this many changes succeed, and fails all later ones.
    pub fn arm(&mut self, changes: usize) {
        self.changes_until_crash = Some(changes);
    }

    /// Disarms the disk, and returns whether a change has failed.
    pub fn crash(&mut self, power_loss: bool) -> Result<bool> {
        if power_loss {
            for (name, length) in mem::take(&mut self.unsynced) {
                self.open(&name)?.set_len(length)?;
            }
        }
        self.changes_until_crash = None;
        Ok(mem::take(&mut self.crashed))
    }

    fn crash_point(&mut self) -> Result<()> {
        self.crashed = self.changes_until_crash == Some(0);
        ensure!(!self.crashed, "simulated crash");
        self.changes_until_crash = self.changes_until_crash.map(|n| n - 1);
        Ok(())
    }

    fn open(&self, name: &str) -> Result<fs::File> {
        Ok(fs::File::options().create(true).write(true).truncate(false).open(self.path(name))?)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }
}
