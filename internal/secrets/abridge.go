package secrets

import (
	_ "embed"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/hbollon/go-edlib"
)

// No filter can know a password that a program has fetched from a vault. This file therefore says which words may stay in a
// quotation, instead of which must go.

// Private takes the place of a word that may be a password.
const Private = "[private]"

// Marks is a regular expression that matches each replacement.
const Marks = `\[(?:secret|argument|variable|private)\]`

// vocabularyText holds the words of which programs commonly make their errors and the names of their files, in lower case.
// It must have those that decide a verdict, such as the words of Kafka's errors, and no likely password.
//
//go:embed vocabulary.txt
var vocabularyText string

var vocabulary = sync.OnceValue(func() map[string]bool {
	words := map[string]bool{}
	for word := range strings.FieldsSeq(vocabularyText) {
		words[word] = true
	}
	return words
})

var (
	// term matches what stays or goes as a whole, so that no part of "Read-only-42x" remains. It has no final period.
	term = regexp.MustCompile(Marks + `|[^\s\pC/\\:=,;@|()\[\]{}<>"'` + "`" + `]*[^\s\pC/\\:=,;@|()\[\]{}<>"'.` + "`]")
	// markOrException matches a replacement, and the name of an exception, which may decide a verdict.
	markOrException = regexp.MustCompile(`^(?:` + Marks + `|(?:[a-z_]+\.)*[A-Za-z$]+(?:Exception|Error))$`)
	// shortNumber matches a number that is too short for a password, a name such as m12, and a quantity such as 10ms.
	shortNumber = regexp.MustCompile(`^(?:\pL?0*\d{0,5}|\d{1,5}(?:[nµum]?s|[mhB]|[kKMG]i?B|m\d\d?s|h\d\d?m\d\d?s))$`)
	camelPart   = regexp.MustCompile(`[A-Z]?[a-z]+|[A-Z]+|.`)
	// acronym matches the end of a word in capitals before another word, as in IOError.
	acronym       = regexp.MustCompile(`([A-Z])([A-Z][a-z])`)
	releaseNumber = regexp.MustCompile(`^v?\d{1,5}(?:\.\d{1,5})+(?:[-.]?(?i:alpha|beta|rc|dev|pre|snapshot)\.?\d{0,3})?$`)
	shortHash     = regexp.MustCompile(`^[0-9a-f]{7,12}$`)
)

// Abridge replaces every word of a text by Private, except for short numbers and the common words of errors. It leaves its
// own result unchanged.
func Abridge(text string) string { return abridge(text, isCommon) }

func abridge(text string, stays func(term string) bool) string {
	return term.ReplaceAllStringFunc(text, func(t string) string {
		if stays(t) {
			return t
		}
		return Private
	})
}

// isCommon reports whether a term has only common words and short numbers.
func isCommon(term string) bool {
	return markOrException.MatchString(term) || everyWord(term, func(w string) bool { return isCommonWord(w) || shortNumber.MatchString(w) })
}

// isPlain is wider than isCommon: it accepts any word of only letters or only digits, unless the term has been cut.
func isPlain(term string) bool {
	return isCommon(term) || !strings.Contains(term, "...") && everyWord(term, plainWord.MatchString)
}

var plainWord = regexp.MustCompile(`^(?:(?:\p{Lu}?\p{Ll}{2,})+|\p{Lu}+|\p{Ll}|\d+)$`)

// isMisspelled is wider than isCommon: it accepts a plain word that differs from a common one in one letter, such as "ofset".
func isMisspelled(term string) bool {
	return isCommon(term) || isPlain(term) && everyWord(term, func(w string) bool {
		lower := strings.ToLower(w)
		for common := range vocabulary() {
			if len(common) <= len(lower)+1 && len(lower) <= len(common)+1 && edlib.OSADamerauLevenshteinDistance(lower, common) <= 1 {
				return true
			}
		}
		return isCommon(w)
	})
}

func everyWord(term string, accepts func(word string) bool) bool {
	return !slices.ContainsFunc(word.FindAllString(term, -1), func(w string) bool { return !accepts(w) })
}

// isCommonWord also accepts several common words in one, as in ReadOnly.
func isCommonWord(w string) bool {
	if vocabulary()[strings.ToLower(w)] {
		return true
	}
	for joined := range strings.FieldsSeq(acronym.ReplaceAllString(w, "$1 $2")) {
		if slices.ContainsFunc(camelPart.FindAllString(joined, -1), func(part string) bool { return !vocabulary()[strings.ToLower(part)] }) {
			return false
		}
	}
	return true
}

// abridgeVersion is Abridge for a version, which also keeps the product's name, its release and its commit.
func abridgeVersion(text string) string {
	first := true
	return abridge(text, func(term string) bool {
		isName := first && isPlain(term)
		first = false
		isCommit := shortHash.MatchString(term) && letter.MatchString(term)
		return isName || isCommit || releaseNumber.MatchString(term) || isCommon(term)
	})
}

// quotation matches a text in double quotes, also one whose end has been cut off.
var quotation = regexp.MustCompile(`"(?:[^"\\]|\\.)*"?`)

// abridgeMistake is Abridge for a sentence of purgelab that has another program's values in double quotes.
func abridgeMistake(text string) string {
	return abridge(quotation.ReplaceAllStringFunc(text, abridgeWord), isPlain)
}

// maxMisspelled is the length beyond which a text is no mistyped name. Each of its words costs a search of the vocabulary.
const maxMisspelled = 200

func abridgeWord(text string) string {
	if len(text) > maxMisspelled {
		return Abridge(text)
	}
	return abridge(text, isMisspelled)
}
