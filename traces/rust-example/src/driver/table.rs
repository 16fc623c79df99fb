//! Looks up a view among the outcomes that TLC has computed.

use std::collections::{BTreeSet, HashMap};

use super::case::Outcome;
use super::{Feature, Options, View};

/// The outcomes that one partition may show at one point of a case.
pub struct Table {
    /// By rising number of needs.
    pub outcomes: Vec<Outcome>,
    /// The guarantees that a lookup tests.
    pub tests: BTreeSet<String>,
}

impl Table {
    /// Removes what the partition has not declared, and then each outcome that looks like one with fewer needs.
    pub fn new(all: &[Outcome], options: &Options) -> Self {
        let mut all = all.to_vec();
        for outcome in &mut all {
            outcome.needs.retain(|need| need != "durable-appends" || options.has(Feature::DurableAppends));
            if !options.has(Feature::Bookmarks) {
                outcome.bookmark = -1;
            }
        }
        all.sort_by_key(|outcome| outcome.needs.len());

        let mut listed: HashMap<_, Vec<Vec<String>>> = HashMap::new();
        all.retain(|o| {
            let alike = listed.entry((o.start, o.max_start, o.end, o.bookmark, o.messages.clone())).or_default();
            let redundant = alike.iter().any(|needs| subset(needs, &o.needs));
            if !redundant {
                alike.push(o.needs.clone());
            }
            !redundant
        });

        let mut tests: BTreeSet<String> = all.iter().flat_map(|outcome| outcome.needs.clone()).collect();
        tests.extend(["opens".into(), "messages".into()]);
        if all.first().is_some_and(|outcome| outcome.bookmark != -1) {
            tests.insert("bookmarks".into());
        }
        Self { outcomes: all, tests }
    }

    /// Adapts the outcomes of an interrupted append to a failure of the removal before it. Those that the removal's own
    /// interruption allows take their needs from there. `end` is the end before the removal, and `durable` a message
    /// that must survive.
    pub fn after_failed_removal(&self, removal: &Table, end: i64, durable: Option<&String>) -> Self {
        let mut outcomes = self.outcomes.clone();
        for o in &mut outcomes {
            let extends = |e: &Outcome| e.end == end && o.end > end && o.messages.starts_with(&e.messages);
            let alike = |e: &Outcome| (e.start, e.max_start, e.bookmark) == (o.start, o.max_start, o.bookmark);
            if let Some(earlier) =
                removal.outcomes.iter().find(|e| alike(e) && (extends(e) || e.messages == o.messages))
            {
                let partial = o.needs.iter().filter(|need| extends(earlier) && *need == "atomic-append");
                o.needs = earlier.needs.iter().chain(partial).cloned().collect();
            }
            if durable.is_some_and(|message| !o.messages.contains(message)) {
                o.needs.push("durable-appends".into());
            }
            o.needs.sort();
            o.needs.dedup();
        }
        outcomes.sort_by_key(|outcome| outcome.needs.len());
        Self { outcomes, tests: self.tests.clone() }
    }

    /// Returns the first outcome of a view whose needs are all waived, or else its first outcome. If the view has
    /// none, it returns the violated guarantee.
    pub fn look_up(&self, view: &View, waived: &[String]) -> Result<&Outcome, &'static str> {
        let same_log = || self.outcomes.iter().filter(|outcome| same_log(outcome, view));
        let same = || same_log().filter(|outcome| outcome.bookmark == view.bookmark);
        let found = same().find(|outcome| subset(&outcome.needs, waived)).or_else(|| same().next());
        found.ok_or_else(|| if same_log().next().is_some() { "bookmarks" } else { "messages" })
    }
}

fn same_log(outcome: &Outcome, view: &View) -> bool {
    view.end == outcome.end
        && (outcome.start..=outcome.max_start).contains(&view.start)
        && outcome.messages.get((view.start - outcome.start) as usize..) == Some(&view.messages)
}

fn subset(some: &[String], all: &[String]) -> bool {
    some.iter().all(|name| all.contains(name))
}
