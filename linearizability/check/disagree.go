package check

import (
	"purgelab/model"
	"purgelab/model/operation"
)

// bothModels ends the report of a disagreement between the two models of the contract.
const bothModels = "a change of the contract belongs in both model/step.go and model/broker/internal/log/step.go"

// The search for an order that the reference model accepts takes at most referenceSteps, plus referenceStepsPerOp for
// each operation. It skips histories of more than maxReferenceOps operations.
const (
	referenceSteps      = 2000
	referenceStepsPerOp = 20
	maxReferenceOps     = 20_000
)

// noteDisagreement adds to the reason of a failure that the reference model accepts the history, if a short search
// proves that. The verdict stays, because either model may be the wrong one.
func (r *Result) noteDisagreement(sem model.Semantics, ops []operation.Op) {
	if len(ops) <= maxReferenceOps && model.FindOrder(sem, ops, referenceSteps+referenceStepsPerOp*len(ops)) != nil {
		r.Reason += "; the models disagree: the reference model accepts an order of this history, and the checker's model none; " + bothModels
	}
}
