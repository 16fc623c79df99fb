//! Compares replies and views with those of the case.

use std::borrow::Cow;

use super::allowances::{DURABLE_READS, EXACT_DELETION, has_appends};
use super::case::{Action, Expected, Outcome};
use super::run::{Flow, Run, SUBJECT, Stop};
use super::table::Table;
use super::{Failure, Feature, Op, Partition, Reply, View, Violation};

impl<P: Partition> Run<'_, P> {
    /// Records a violation. Those before the step of the fault belong to the runs without a fault.
    pub fn note(&mut self, guarantee: &str, what: impl FnOnce() -> String) {
        let Self { step, plan, .. } = *self;
        if step < plan.step || self.result.violations.get(guarantee).is_some_and(|known| known.step <= step) {
            return;
        }
        let case = self.context.case;
        let mut what = format!("{} after {:?}", what(), case.steps[step].action);
        if !self.calls.is_empty() {
            what += &format!(", with {:?} in step {} at {}", plan.injection, plan.step, self.calls.join(", then "));
        }
        self.result.violations.insert(guarantee.into(), Violation { case: case.name.clone(), step, what });
    }

    /// Records a violation after which the replica's state is unknown.
    pub fn stop<T>(&mut self, guarantee: &str, what: impl FnOnce() -> String) -> Flow<T> {
        self.note(guarantee, what);
        Err(Stop::Violated)
    }

    /// Records a request that should have succeeded.
    pub fn failed<T>(&mut self, failure: Failure) -> Flow<T> {
        self.stop("opens", || format!("a request failed with {failure:?}"))
    }

    pub fn check_reply(&mut self, op: &Op, expected: &Expected, reply: Reply<Option<i64>>) -> Flow {
        let deletes = op.kind == "deleteRecords";
        let valid = expected.result == "ok";
        let right = match reply {
            Ok(_) if !deletes => return Ok(()),
            Ok(Some(start)) if valid => self.check_watermark(expected.start, start)?,
            Ok(_) => false,
            Err(Failure::Invalid { watermark }) if deletes => !valid && watermark.is_none_or(|start| start == -1),
            Err(failure) if valid => return self.failed(failure),
            Err(_) => false,
        };
        self.result.tested.insert("replies".into());
        if !right {
            let Expected { result, start } = expected;
            self.note("replies", || format!("expected {result} with start {start} for offset {}", op.offset));
        }
        Ok(())
    }

    /// Returns whether a deletion may answer with a watermark.
    fn check_watermark(&mut self, expected: i64, watermark: i64) -> Flow<bool> {
        let allowed = watermark == expected || self.stops_short(expected, watermark)?;
        if allowed {
            self.result.tested.extend((expected > 0).then(|| EXACT_DELETION.into()));
            self.raise_floor(watermark);
        }
        Ok(allowed)
    }

    /// Looks up a replica's view in a table, and returns its outcome.
    pub fn check<'t>(&mut self, replica: usize, table: &'t Table) -> Flow<Cow<'t, Outcome>> {
        let mut view = self.must(replica, P::view)?;
        if !self.has(Feature::Bookmarks) {
            view.bookmark = -1;
        }
        if !table.tests.is_subset(&self.result.tested) {
            self.result.tested.extend(table.tests.iter().cloned());
        }
        let what = || {
            let Outcome { start, end, messages, bookmark, .. } = table.outcomes[0].clone();
            format!("expected for example {:?}, found {view:?}", View { start, end, messages, bookmark })
        };
        let outcome = self.look_up(replica, table, &view);
        if replica == SUBJECT {
            self.shown.clone_from(&view);
        }
        let recovers = self.context.case.steps[self.step].action == Action::Recover;
        if recovers && self.unacknowledged.is_some() && self.has(Feature::DurableAppends) {
            if self.has(Feature::PowerLoss) {
                self.result.tested.insert(DURABLE_READS.into());
            }
            let lacks_appends = !outcome.as_ref().is_ok_and(|outcome| has_appends(outcome));
            if let Some(completed) = self.with_unacknowledged(table, &view).filter(|_| lacks_appends) {
                for guarantee in &completed.needs {
                    self.note(guarantee, what);
                }
                return self.stop(DURABLE_READS, what);
            }
        }
        let outcome = outcome.or_else(|broken| self.stop(broken, what))?;
        for guarantee in &outcome.needs {
            self.note(guarantee, what);
        }
        self.check_reads(replica, &view)?;
        Ok(outcome)
    }

    /// Compares a restarted replica with the view that it has checkpointed. A recovery may still raise the bookmark to
    /// the last deleted offset, and complete an inexact deletion.
    pub fn check_unchanged(&mut self, replica: usize, before: &View) -> Flow {
        let view = self.must(replica, P::view)?;
        let what = || format!("expected {before:?}, found {view:?}");
        let deleted_more = self.result.inexact && before.messages.ends_with(&view.messages);
        let same_messages = view.start == before.start && view.messages == before.messages;
        if view.end != before.end || !(same_messages || deleted_more) {
            return self.stop("messages", what);
        }
        let raised = before.bookmark >= 0 && view.bookmark == before.bookmark.max(before.start - 1);
        if self.has(Feature::Bookmarks) && view.bookmark != before.bookmark && !raised {
            return self.stop("bookmarks", what);
        }
        Ok(())
    }

    /// A run without a fault reads from every offset after each step. The other runs do that at their end, and
    /// otherwise read only at both ends of the log, from the fault on.
    fn check_reads(&mut self, replica: usize, view: &View) -> Flow {
        if self.step < self.plan.step {
            return Ok(());
        }
        let everywhere = self.plan.step == 0 || self.step + 1 == self.context.case.steps.len();
        for from in (view.start - 1).max(0)..=view.end {
            if !everywhere && from != view.start - 1 && from != view.end - 1 {
                continue;
            }
            let expected = &view.messages[(from - view.start).max(0) as usize..];
            match self.ask(replica, |p| p.read(from))? {
                Err(Failure::Refused) if from < view.start => {}
                Ok(found) if found == expected => {}
                found => {
                    return self.stop("messages", || format!("from {from}: expected {expected:?}, read {found:?}"));
                }
            }
        }
        Ok(())
    }
}
