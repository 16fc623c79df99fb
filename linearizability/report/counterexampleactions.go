package report

import (
	"purgelab/impl/observe"
	"purgelab/traces/behaviours"
	"purgelab/traces/tlc"
)

// provedActions describes the actions of the proved modules, which use some names in another sense. A step's own caption
// takes the place of the text.
var provedActions = map[string]map[string]action{
	"Purge": {
		"Commit":         actions[behaviours.CommitElsewhere],
		"ApplyAppend":    {"applies an append", routine},
		"ApplyStore":     {"applies a store of the bookmark", routine},
		"ApplyOther":     {"applies an op without an effect", routine},
		"PurgeDuplicate": actions[observe.PurgeDuplicate],
		"Skip":           {"skips an op", routine}, // in a specification that an earlier release exported
		"Checkpoint":     actions[observe.Checkpoint],
		"PurgeBegin":     actions[observe.PurgeBegin],
		"PurgeSwitch":    actions[observe.PurgeSwitch],
		"PurgeComplete":  actions[observe.PurgeComplete],
		"Reclaim":        {"removes a directory", routine},
		"Boot":           actions[observe.Boot],
		"PowerLoss":      actions[observe.PowerLoss],
		"Install":        actions[observe.CommitInstall],
		"Poll":           {"the consumer reads the next message", routine},
	},
	"PurgeInPlace": {
		"Commit":        actions[behaviours.CommitElsewhere],
		"Apply":         actions[behaviours.Apply],
		"Checkpoint":    actions[observe.Checkpoint],
		"PurgeBegin":    actions[observe.PurgeBegin],
		"Unlink":        {"unlinks files", purging},
		"SyncDir":       actions[behaviours.SyncDir],
		"SyncFails":     actions[observe.SyncFails],
		"PurgeSwitch":   {"writes the checkpoint of the new generation", purging},
		"PurgeComplete": actions[observe.PurgeComplete],
		"Boot":          actions[observe.Boot],
		"ProcessCrash":  actions[observe.ProcessCrash],
		"PowerLoss":     actions[observe.PowerLoss],
		"Install":       actions[observe.CommitInstall],
	},
	"DeleteRecords": {
		"Fence":         {"a server takes a partition over", notable},
		"Produce":       {"a server appends a batch", routine},
		"Begin":         {"a server asks for the lock of a partition's row", routine},
		"Lock":          {"a server gets that lock", routine},
		"MoveStart":     {"a server deletes the records below a cutoff", purging},
		"Rollback":      {"a server rolls its transaction back", routine},
		"Sweep":         {"the sweep removes a batch", routine},
		"RequestDelete": {"a client asks to delete the topic", purging},
		"DeleteTopic":   {"the topic is deleted", purging},
		"CreateTopic":   {"the topic is created again", notable},
		"Resume":        {"the consumer resumes after its bookmark", routine},
		"Fetch":         {"the consumer fetches the next record", routine},
		"CommitOffset":  {"the consumer commits an offset", routine},
	},
}

// actionOf returns the name and the description of a step's action. TLC reports the outermost definition, which
// may stand for many actions, so the name in the variable "last" takes the place of one that has no description.
func actionOf(s tlc.Step) (string, action) {
	last, recorded := s.Lookup("last")
	inner, _ := last.Field("a")
	_, ofContract := last.Field("q")
	outerAction, innerAction := actions[observe.Action(s.Action)], actions[observe.Action(inner.Plain())]
	switch {
	case s.Module != "" && !recorded && len(s.State) > 0:
		return s.Action, provedActions[s.Module][s.Action]
	case observe.Action(s.Action) == observe.Refuse && ofContract:
		return s.Action, action{"a request is refused", routine}
	case outerAction.text == "" && innerAction.text != "":
		return inner.Plain(), innerAction
	}
	return s.Action, outerAction
}

// failedSteps says which step of a purge in ResetRecord fails. Its keys are the values of work.step, which
// name the step before.
var failedSteps = map[string]string{
	"none":     "the checkpoint that begins it",
	"reset":    "the unlink of the message files",
	"unlinked": "the fsync of the message directory",
	"empty":    "the record of the new generation",
	"clean":    "the unlink of the bookmark files, or the fsync of their directory",
	"cleaned":  "the record of its completion",
}

// failedStep names the step of a purge that fails in state s, where the step before it is called previous.
func failedStep(s tlc.Step, previous string) string {
	disk, _ := s.Lookup("disk")
	files, _ := disk.Field("files")
	for _, file := range files.Items {
		if entries, _ := file.Field("es"); len(entries.Items) > 0 {
			return failedSteps[previous]
		}
	}
	if previous == "clean" {
		return "the fsync of the bookmark directory" // no file is left to unlink
	}
	return failedSteps[previous]
}
