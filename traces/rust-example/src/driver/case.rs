//! Reads the test vectors. `docs/vector-format.md` defines the files.

use std::{collections::HashMap, fs, io::Read, path::Path};

use anyhow::{Context, Result, ensure};
use flate2::read::GzDecoder;
use serde::Deserialize;

use super::Op;

const MAX_FILE_BYTES: u64 = 32 << 20;

pub struct Case {
    pub name: String,
    pub steps: Vec<Step>,
}

#[derive(Deserialize)]
pub struct Step {
    #[serde(rename = "mbt::actionTaken")]
    pub action: Action,
    #[serde(rename = "mbt::nondetPicks")]
    picks: Picks,
    pub reply: Expected,
    /// 1 for a fault at each call, and 2 for another in the recovery that follows.
    faults: u8,
    /// The same for an append or a bookmark op.
    #[serde(default, rename = "writeFaults")]
    write_faults: u8,
    /// The ops that `retry` and `redo` refer to.
    pub resend: Vec<Op>,
    pub retry: Vec<usize>,
    pub outcomes: Vec<Outcome>,
    /// The outcomes of a crash within the step.
    pub interrupted: Vec<Outcome>,
}

impl Step {
    /// Returns the most faults that one run injects from this step on.
    pub fn faults(&self) -> u8 {
        self.faults.max(self.write_faults)
    }

    /// Returns the ops that are committed at the start of the step.
    pub fn ops(&self) -> &[Op] {
        self.picks.ops.as_deref().unwrap_or_default()
    }
}

#[derive(Clone, Copy, Debug, Deserialize, PartialEq)]
#[serde(rename_all = "lowercase")]
pub enum Action {
    Init,
    Apply,
    Checkpoint,
    Install,
    Send,
    Crash,
    Recover,
    Replay,
}

#[derive(Deserialize)]
struct Picks {
    #[serde(with = "itf::de::As::<itf::de::Option<_>>")]
    ops: Option<Vec<Op>>,
}

/// The expected reply to a step.
#[derive(Deserialize)]
pub struct Expected {
    pub result: String,
    pub start: i64,
}

/// A state that clients may see, for each start from `start` to `max_start`.
#[derive(Clone, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Outcome {
    pub start: i64,
    pub max_start: i64,
    pub end: i64,
    pub messages: Vec<String>,
    pub bookmark: i64,
    /// The guarantees that a log in this state has not kept.
    pub needs: Vec<String>,
    /// The ops that bring such a log up to date.
    pub redo: Vec<usize>,
}

/// Reads the cases of a suite, `purge` or `delete-records`, in the order of their names. With `quick`, it
/// leaves out the long ones.
pub fn load(dir: &Path, suite: &str, quick: bool) -> Result<Vec<Case>> {
    let hint = format!("no cases; run `purgelab vectors generate --suite {suite} --out {}`", dir.display());
    let mut cases = Vec::new();
    for entry in fs::read_dir(dir).context(hint.clone())? {
        let file = entry?.file_name().to_string_lossy().into_owned();
        let Some(name) = file.strip_suffix(".itf.json.gz").filter(|name| name.starts_with(suite)) else { continue };
        if let Some(steps) = read(&dir.join(&file), quick).context(file.clone())? {
            cases.push(Case { name: name.into(), steps });
        }
    }
    ensure!(!cases.is_empty(), hint);
    cases.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(cases)
}

fn read(file: &Path, quick: bool) -> Result<Option<Vec<Step>>> {
    #[derive(Deserialize)]
    struct Head {
        #[serde(rename = "#meta")]
        meta: HashMap<String, String>,
    }
    let mut text = String::new();
    GzDecoder::new(fs::File::open(file)?).take(MAX_FILE_BYTES + 1).read_to_string(&mut text)?;
    ensure!(text.len() as u64 <= MAX_FILE_BYTES, "the case exceeds the limit of {} MiB", MAX_FILE_BYTES >> 20);
    let Head { meta } = serde_json::from_str(&text)?;
    let field = |name| meta.get(name).map_or("", String::as_str);
    ensure!(field("version") == "2", "unsupported version {:?}", field("version"));
    if quick && field("quick") != "true" {
        return Ok(None);
    }
    let trace = itf::trace_from_str::<Step>(&text)?;
    ensure!(trace.states.len() > 1, "the case has no step after init");
    Ok(Some(trace.states.into_iter().map(|state| state.value).collect()))
}
