package shortscript

import (
	"slices"

	"purgelab/model/operation"
)

// maxLifecycle bounds the requests of a script that create, delete or seek something.
const maxLifecycle = 3

// Empty reports whether the broker lacks the features for any script of the theme.
func (s *Space) Empty() bool {
	hasAny := func(features ...operation.Feature) bool { return slices.ContainsFunc(features, s.has) }
	purges := hasAny(operation.FeaturePurge, operation.FeatureDeleteRecords, operation.FeaturePurgeSubject,
		operation.FeaturePurgeBelow, operation.FeaturePurgeKeep, operation.FeaturePurgeKey, operation.FeatureDeleteMessage)
	switch s.theme {
	case Consumers, ConsumerTransfer:
		return !purges || !hasAny(operation.FeaturePollNext, operation.FeatureBookmarks)
	case Lifecycle:
		return !hasAny(operation.FeatureRecreateTopic, operation.FeatureCreateTopic, operation.FeatureDeleteConsumer, operation.FeatureSeekConsumer)
	}
	return !purges
}

// FeaturesOf returns those of the broker's features on which the scripts of a theme depend.
func (b *Broker) FeaturesOf(theme Theme) []operation.Feature {
	used := []operation.Feature{operation.FeatureNegativeCutoff}
	for _, k := range operation.Kinds {
		stores := k.F == operation.Append || isPurge(Step{F: k.F})
		if k.Writes && (stores || theme != Storage && theme != Transfer) {
			used = append(used, k.Feature)
			for _, option := range k.Options {
				used = append(used, option.Feature)
			}
		}
	}
	return slices.DeleteFunc(used, func(f operation.Feature) bool { return !b.has(f) || f == operation.FeatureDedupID })
}

// isComplete reports whether a sequence is a script of the theme.
func (s *Space) isComplete(script *Script) bool {
	return script.previous != nil && (s.completes(script.step) || s.isComplete(script.previous))
}

// completes reports whether a sequence with this step is a script of the theme.
func (s *Space) completes(step Step) bool {
	switch s.theme {
	case Lifecycle:
		return isLifecycle(step)
	case Transfer:
		return true
	case ConsumerTransfer:
		return step.F != operation.Append && !isPurge(step)
	}
	return isPurge(step) || step.F == Close
}

// maxPurges bounds the requests of a script that remove messages.
func (s *Space) maxPurges() int {
	switch {
	case s.theme == Lifecycle || s.theme == ConsumerTransfer:
		return 1
	case s.theme == Storage:
		return 3
	}
	return 2
}

// offers reports whether the theme has a step, judging only by its request.
func (s *Space) offers(at *state, step Step) bool {
	switch {
	case deletesMessage(step) && !slices.Contains([]Place{Removed, Start, Inside, Gap}, step.Place):
		return false
	case step.F == operation.Append && !isPurge(step):
		return s.offersAppend(at, step)
	case isPurge(step):
		erases := s.theme == Transfer && step.F == operation.EraseMessage && at.purges == 0
		return (at.purges < s.maxPurges() || s.walking) && !at.purgedNothing && (s.theme == Storage || isPlain(step) || erases)
	case isLifecycle(step):
		creates := step.F == operation.CreateConsumer
		plain := step.Place != Zero && step.Place != Beyond && step.Place != Gap
		if step.F == operation.SeekConsumer && at.anchored {
			return false
		}
		allowed := s.theme == Lifecycle && at.lifecycle < maxLifecycle || s.theme == ConsumerTransfer && at.lifecycle < maxLifecycle-1 && at.appended > 0
		return allowed && plain && (creates == at.deleted || step.F == operation.RecreateTopic || step.F == operation.CreateTopic)
	case s.theme == Storage || s.theme == Transfer || at.deleted:
		return false
	case s.theme == Consumers:
		return true
	}
	// The other themes only move the consumer past what is stored.
	switch step.F {
	case operation.Poll:
		return *step.Ask.Max == wholePull && at.appended > 0
	case operation.Settle:
		return step.Ask.Payloads[0] == at.held[0]
	case operation.StoreBookmark:
		return step.Ask.At.Offset == at.End-1
	case operation.DeleteBookmark:
		return s.theme == ConsumerTransfer
	}
	return false
}

// offersAppend reports whether the theme has an append. Two messages in one step give the later steps
// more to work on. Storage needs them only for a broker that stores a batch as one unit.
func (s *Space) offersAppend(at *state, step Step) bool {
	switch pair := len(step.Ask.Payloads) > 1; {
	case s.theme == Storage:
		return !pair || s.Batches
	case pair:
		return at.steps == 0
	}
	return s.theme == Consumers || s.theme == Transfer || len(s.Subjects) == 0 || step.Ask.Subject == s.Subjects[0]
}

// isPlain reports whether a purge has at most one argument, whose value is not extreme.
func isPlain(purge Step) bool {
	if deletesMessage(purge) {
		return purge.F == operation.DeleteMessage && (purge.Place == Start || purge.Place == Inside)
	}
	positioned := purge.Ask.At != nil || purge.Ask.Keep != nil
	keepsAll := purge.Ask.Keep != nil && purge.Place == Start
	return !positioned || purge.Ask.Subject == "" && (purge.Place == Inside || purge.Place == End || purge.Place == Latest || keepsAll)
}

// permits reports whether the theme has a step, judging by its outcome.
func (s *Space) permits(at *state, next *edge) bool {
	switch step := next.step; {
	case next.reply == nil && (step.F == operation.Append || step.F == operation.Poll || isAck(step)):
		return false
	case s.theme == Transfer || s.theme == ConsumerTransfer:
		return !next.idle
	case isPurge(step), isLifecycle(step), !next.idle:
		return true
	}
	return s.theme == Consumers && at.idle == 0
}
