//! A disk in memory that can crash or fail at any call.
//!
//! A power loss keeps a file's contents as of its last fsync, and a directory's names as of that directory's last
//! fsync. Paths have the form `directory/name`.

use std::collections::BTreeMap;

use anyhow::{Context, Result, bail};

use crate::driver::{Fault, FaultKind};

#[derive(Default)]
struct File {
    text: String,
    synced: String,
}

#[derive(Default)]
pub struct Disk {
    files: Vec<File>,
    /// The index of each path's file, now and after a power loss.
    names: BTreeMap<String, usize>,
    synced_names: BTreeMap<String, usize>,
    fault: Option<Fault>,
    calls: usize,
    reached: Option<String>,
}

impl Disk {
    /// Returns the paths in a directory in sorted order.
    pub fn list(&self, directory: &str) -> Vec<String> {
        self.names.keys().filter(|path| parent(path) == directory).cloned().collect()
    }

    pub fn read(&self, path: &str) -> Option<&str> {
        self.names.get(path).map(|&file| self.files[file].text.as_str())
    }

    /// Keeps the first `keep` bytes of a file, and appends text. It creates a missing file.
    pub fn write(&mut self, path: &str, keep: usize, text: &str) -> Result<()> {
        self.call("write", path)?;
        let file = *self.names.entry(path.into()).or_insert_with(|| {
            self.files.push(File::default());
            self.files.len() - 1
        });
        self.files[file].text.truncate(keep);
        self.files[file].text.push_str(text);
        Ok(())
    }

    pub fn sync(&mut self, path: &str) -> Result<()> {
        self.call("fsync", path)?;
        let file = &mut self.files[*self.names.get(path).context("no such file")?];
        file.synced.clone_from(&file.text);
        Ok(())
    }

    pub fn rename(&mut self, from: &str, to: &str) -> Result<()> {
        self.call("rename", from)?;
        let file = self.names.remove(from).context("no such file")?;
        self.names.insert(to.into(), file);
        Ok(())
    }

    pub fn remove(&mut self, path: &str) -> Result<()> {
        self.call("unlink", path)?;
        self.names.remove(path).map(drop).context("no such file")
    }

    pub fn sync_directory(&mut self, directory: &str) -> Result<()> {
        self.call("fsync", directory)?;
        self.synced_names.retain(|path, _| parent(path) != directory);
        let names = self.names.iter().filter(|(path, _)| parent(path) == directory);
        self.synced_names.extend(names.map(|(path, &file)| (path.clone(), file)));
        Ok(())
    }

    pub fn lose_power(&mut self) {
        self.names.clone_from(&self.synced_names);
        for file in &mut self.files {
            file.text.clone_from(&file.synced);
        }
    }

    pub fn arm(&mut self, fault: Fault) {
        (self.fault, self.calls) = (Some(fault), 0);
    }

    /// Ends the fault, and returns the name of its call if that was reached.
    pub fn disarm(&mut self) -> Option<String> {
        self.fault = None;
        self.reached.take()
    }

    fn call(&mut self, name: &str, path: &str) -> Result<()> {
        let Some(fault) = self.fault else { return Ok(()) };
        self.calls += 1;
        if self.calls == fault.call + 1 {
            self.reached = Some(format!("{name} {path}"));
            bail!("{name} {path}: injected fault");
        }
        if self.reached.is_some() && fault.kind == FaultKind::Crash {
            bail!("the process has crashed");
        }
        Ok(())
    }
}

pub fn parent(path: &str) -> &str {
    path.split_once('/').map_or("", |(directory, _)| directory)
}
