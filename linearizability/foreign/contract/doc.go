// Package contract lists what each broker promises, and checks histories against that.
// docs/reference/contracts.md states the rules of each contract.
//
// A contract selects a sequential model and its rules. An allowance waives one guarantee by
// changing one of those rules. All contracts use the same checkers. If a history does not record
// the data needed to check a promise, the report lists that promise as not checked.
//
// A contract includes the allowances that its broker always needs. Where neither it nor the history
// states something on which the verdict depends, Judge tries each reading (questions.go).
//
// A rule or an allowance must rest on the broker's source or documentation. That page names the
// function from which each one comes.
package contract
