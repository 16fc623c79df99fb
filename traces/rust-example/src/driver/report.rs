//! The table of guarantees.

use std::fmt;

use anyhow::{Result, ensure};

use super::allowances::{DURABLE_READS, EXACT_DELETION};
use super::faults::CaseResult;

/// The guarantees that [`super::Options::waived`] may name.
pub const WAIVABLE: [&str; 7] = [
    "durable-removal",
    "atomic-removal",
    "atomic-append",
    "same-instant",
    "bookmark-stays",
    EXACT_DELETION,
    DURABLE_READS,
];

const ROWS: [&str; 12] = [
    "opens",
    "messages",
    "bookmarks",
    "replies",
    "durable-removal",
    "atomic-removal",
    "atomic-append",
    "same-instant",
    "bookmark-stays",
    "durable-appends",
    EXACT_DELETION,
    DURABLE_READS,
];

pub struct Report {
    pub rows: Vec<Row>,
    /// Why the run cannot pass, even without a violation.
    pub undecided: Option<String>,
}

pub struct Row {
    pub guarantee: &'static str,
    pub waived: bool,
    /// The number of cases that could have shown a violation, and of those that did.
    pub tested: usize,
    pub broken: usize,
    pub shortest: Option<Violation>,
}

#[derive(Clone)]
pub struct Violation {
    pub case: String,
    pub step: usize,
    pub what: String,
}

impl Report {
    pub(super) fn new(waived: &[String]) -> Self {
        let row = |guarantee| {
            let waived = waived.iter().any(|name| name == guarantee);
            Row { guarantee, waived, tested: 0, broken: 0, shortest: None }
        };
        Self { rows: ROWS.map(row).into(), undecided: None }
    }

    pub(super) fn add(&mut self, result: &CaseResult) {
        for row in &mut self.rows {
            let violation = result.violations.get(row.guarantee);
            row.tested += usize::from(violation.is_some() || result.tested.contains(row.guarantee));
            let Some(violation) = violation else { continue };
            row.broken += 1;
            if row.shortest.as_ref().is_none_or(|shortest| violation.step < shortest.step) {
                row.shortest = Some(violation.clone());
            }
        }
    }

    /// Returns the guarantees that are violated and not waived.
    pub fn violated(&self) -> Vec<&'static str> {
        self.rows.iter().filter(|row| row.status() == "violated").map(|row| row.guarantee).collect()
    }

    /// Fails with the whole report unless the run has passed.
    pub fn check(&self) -> Result<()> {
        ensure!(self.violated().is_empty() && self.undecided.is_none(), "\n{self}");
        Ok(())
    }
}

impl Row {
    pub fn status(&self) -> &'static str {
        match (self.broken, self.tested) {
            (0, 0) => "not tested",
            (0, _) => "held",
            _ if self.waived => "waived",
            _ => "violated",
        }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        writeln!(f, "guarantee        result      cases        shortest case")?;
        for row in &self.rows {
            let cells = match &row.shortest {
                Some(v) => format!("{:11}  {}, step {}", format!("{} of {}", row.broken, row.tested), v.case, v.step),
                None if row.tested > 0 => row.tested.to_string(),
                None => String::new(),
            };
            writeln!(f, "{}", format!("{:15}  {:10}  {cells}", row.guarantee, row.status()).trim_end())?;
        }
        for row in self.rows.iter().filter(|row| !row.waived) {
            if let Some(violation) = &row.shortest {
                writeln!(f, "\n{}: {}", row.guarantee, violation.what)?;
            }
        }
        self.undecided.iter().try_for_each(|reason| writeln!(f, "\nundecided: {reason}"))
    }
}
