//! Recognizes the views that give up `exact-deletion` or `durable-reads`. No outcome lists those, because they depend
//! on what the replica has answered earlier in the run.

use std::borrow::Cow;

use super::case::Outcome;
use super::run::{Flow, Run, SUBJECT};
use super::table::Table;
use super::{Op, Partition, View};

pub const EXACT_DELETION: &str = "exact-deletion";
pub const DURABLE_READS: &str = "durable-reads";

/// The lowest start that a log with inexact deletions may show.
#[derive(Clone, Copy, Default)]
pub struct Floor {
    /// The latest watermark, and the one before the latest checkpoint.
    pub acknowledged: i64,
    pub checkpointed: i64,
}

impl<P: Partition> Run<'_, P> {
    /// Takes note of the watermark with which the replica has answered a deletion.
    pub fn raise_floor(&mut self, watermark: i64) {
        self.floor.acknowledged = self.floor.acknowledged.max(watermark);
        self.result.evidence.start_rose |= watermark > 0;
    }

    /// Returns whether a deletion has stopped below the expected start, and says so in its reply.
    pub fn stops_short(&mut self, expected: i64, watermark: i64) -> Flow<bool> {
        let short =
            (self.floor.acknowledged..expected).contains(&watermark) && self.must(SUBJECT, P::view)?.start == watermark;
        if short {
            self.result.inexact = true;
            self.note(EXACT_DELETION, || format!("expected the start {expected}, found {watermark}"));
        }
        Ok(short)
    }

    /// Returns the outcome of a view, or the violated guarantee. If the log's deletions are inexact, the view may have
    /// more messages at its start than the outcome.
    pub fn look_up<'t>(&self, replica: usize, table: &'t Table, view: &View) -> Result<Cow<'t, Outcome>, &'static str> {
        let waived = &self.context.options.waived;
        let mut best = table.look_up(view, waived).map(Cow::Borrowed);
        let floor = if replica == SUBJECT { self.floor } else { Floor::default() };
        let exact = best.as_ref().is_ok_and(|outcome| outcome.needs.is_empty());
        if !self.result.inexact || exact || view.start < floor.checkpointed || !self.was_appended(view) {
            return best;
        }
        let unwaived = |o: &Outcome| o.needs.iter().filter(|n| *n != EXACT_DELETION && !waived.contains(n)).count();
        for start in view.start + 1..=view.end {
            let messages = view.messages[(start - view.start) as usize..].to_vec();
            let Ok(listed) = table.look_up(&View { start, messages, ..*view }, waived) else { continue };
            let mut outcome = listed.clone();
            outcome.needs.push(EXACT_DELETION.into());
            if view.start < floor.acknowledged && !outcome.needs.iter().any(|need| need == "durable-removal") {
                outcome.needs.push("durable-removal".into());
            }
            if !best.as_ref().is_ok_and(|best| unwaived(best) <= unwaived(&outcome)) {
                best = Ok(Cow::Owned(outcome));
            }
        }
        best
    }

    /// Returns whether some incarnation has had the view's messages at its offsets.
    fn was_appended(&self, view: &View) -> bool {
        let (mut logs, mut current) = (vec![Vec::new()], 1);
        for op in self.context.case.steps[..=self.step].iter().flat_map(|step| step.ops()) {
            if op.incarnation > current {
                current = op.incarnation;
                logs.push(Vec::new());
            }
            if let Some(log) = logs.last_mut().filter(|_| op.incarnation == current) {
                log.extend_from_slice(&op.messages);
            }
        }
        view.start >= 0
            && logs.iter().any(|log| log.get(view.start as usize..view.end as usize) == Some(&view.messages))
    }

    /// Remembers an append that has failed, if the replica serves all of it nevertheless.
    pub fn note_unacknowledged(&mut self, op: &Op) {
        if op.messages.last().is_some_and(|last| self.shown.messages.contains(last)) {
            let start = self.shown.end - op.messages.len() as i64;
            self.unacknowledged = Some(View { start, messages: op.messages.clone(), ..self.shown });
        }
    }

    /// Returns the outcome that a view would have with the rest of the append that the replica has served without
    /// acknowledging it, if that outcome has every acknowledged append.
    pub fn with_unacknowledged<'t>(&self, table: &'t Table, view: &View) -> Option<Cow<'t, Outcome>> {
        let served = self.unacknowledged.as_ref()?;
        if !(served.start..served.end).contains(&view.end) || view.bookmark >= view.end {
            return None;
        }
        let messages = [&view.messages[..], &served.messages[(view.end - served.start) as usize..]].concat();
        self.look_up(SUBJECT, table, &View { end: served.end, messages, ..*view }).ok().filter(|o| has_appends(o))
    }
}

pub fn has_appends(outcome: &Outcome) -> bool {
    !outcome.needs.iter().any(|need| need == "durable-appends")
}
