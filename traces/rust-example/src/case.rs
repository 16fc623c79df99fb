//! Reads the test vectors.

use std::{fs, path::Path};

use anyhow::{Context, Result, ensure};
use serde::Deserialize;

pub struct Case {
    pub name: String,
    pub steps: Vec<itf::State<Step>>,
}

#[derive(Deserialize)]
pub struct Step {
    #[serde(rename = "mbt::actionTaken")]
    pub action: String,
    #[serde(rename = "mbt::nondetPicks")]
    pub picks: Picks,
    /// What clients may see after the step. It is empty while the replica is down.
    pub allowed: Vec<View>,
}

#[derive(Deserialize)]
pub struct Picks {
    /// The ops that are committed at the start of the step.
    #[serde(with = "itf::de::As::<itf::de::Option<_>>")]
    pub ops: Option<Vec<Op>>,
}

/// An entry of the committed log. The fields that its kind does not use are zero.
#[derive(Clone, Debug, Deserialize)]
pub struct Op {
    pub number: usize,
    pub kind: String,
    pub messages: Vec<String>,
    pub generation: u64,
    pub offset: i64,
}

/// What clients see of a replica that has applied the ops up to `applied`.
#[derive(Clone, Debug, Deserialize, PartialEq)]
pub struct View {
    pub applied: usize,
    pub generation: u64,
    pub start: u64,
    pub end: u64,
    pub messages: Vec<String>,
    /// The consumer's stored offset, or -1.
    pub bookmark: i64,
}

/// Reads the cases of a suite, `purge` or `delete-records`, in the order of their names.
pub fn load(dir: &Path, suite: &str) -> Result<Vec<Case>> {
    let out = dir.display();
    let hint = format!("no cases; run `purgelab trace behaviours --vectors {suite} --out {out}`");
    let mut cases = Vec::new();
    for entry in fs::read_dir(dir).context(hint.clone())? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        if name.starts_with(suite) && name.ends_with(".itf.json") {
            let steps = read(&dir.join(&name)).context(name.clone())?;
            cases.push(Case { name, steps });
        }
    }
    ensure!(!cases.is_empty(), hint);
    cases.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(cases)
}

fn read(file: &Path) -> Result<Vec<itf::State<Step>>> {
    let trace = itf::trace_from_str(&fs::read_to_string(file)?)?;
    let version = trace.meta.other.get("version").map(String::as_str);
    ensure!(version == Some("1"), "unsupported version {version:?}");
    ensure!(!trace.states.is_empty(), "the case has no steps");
    Ok(trace.states)
}
