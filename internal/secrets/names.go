package secrets

import (
	"fmt"
	"hash/maphash"
	"regexp"
	"strings"
	"sync"
)

// maxCachedNames bounds the results that names keeps, because a log may invent a name in each request.
const maxCachedNames = 1 << 12

// names filters the names of files. A report needs them, and a search tells calls apart by them. It therefore spares
// numbers and common words that are only arguments, and every unknown word that does not look like a generated password.
type names struct {
	// long replaces the secrets that cannot occur by chance, and passwords only the credentials among them.
	long, passwords *strings.Replacer
	// short holds the marks of the other secrets, which count only as whole words.
	short map[string]string
	own   *regexp.Regexp // nil unless Sources.OwnNames is set
	seed  maphash.Seed

	mu     sync.Mutex
	cached map[string]string
}

// newNames takes the secrets with the longest first.
func newNames(found set, texts []string, ownNames string) *names {
	n := &names{short: map[string]string{}, seed: maphash.MakeSeed(), cached: map[string]string{}}
	var long, passwords []string
	for _, text := range texts {
		isPassword, isNumber := found[text] == login || found[text] == credential, !letter.MatchString(text)
		switch mark := found.mark(text); {
		case mark == text, !isPassword && (isNumber || isCommon(text)):
		case len(text) < minEncoded || isNumber:
			n.short[text] = mark
		case isPassword:
			long = append(long, text, mark)
			passwords = append(passwords, text, mark)
		default:
			long = append(long, text, mark)
		}
	}
	n.long, n.passwords = strings.NewReplacer(long...), strings.NewReplacer(passwords...)
	if ownNames != "" {
		n.own = regexp.MustCompile(ownNames)
	}
	return n
}

func (n *names) path(path string) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	if shown, found := n.cached[path]; found {
		return shown
	}
	elements := strings.Split(path, "/")
	for i, element := range elements {
		elements[i] = n.element(element)
	}
	if len(n.cached) == maxCachedNames {
		clear(n.cached)
	}
	n.cached[path] = strings.Join(elements, "/")
	return n.cached[path]
}

func (n *names) element(name string) string {
	if n.own != nil {
		if own := n.own.FindStringIndex(name); own != nil {
			return n.element(name[:own[0]]) + name[own[0]:own[1]] + n.element(name[own[1]:])
		}
	}
	return markOrWord.ReplaceAllStringFunc(withoutCredentials(n.long.Replace(name)), func(w string) string {
		switch {
		case n.short[w] != "":
			return n.short[w]
		case looksGenerated(w):
			// The number tells two such files apart. Its seed is random, so it cannot confirm a guess.
			return fmt.Sprint(Private, 1e8+maphash.String(n.seed, w)%9e8)
		}
		return w
	})
}

var (
	letter     = regexp.MustCompile(`\pL`)
	markOrWord = regexp.MustCompile(Marks + `|[\pL\pN]+`)
)

// looksGenerated reports whether a word has capitals, small letters and digits, and is no name such as Segment12.
func looksGenerated(w string) bool {
	return strings.ToLower(w) != w && strings.ToUpper(w) != w && digits.MatchString(w) && !isCommonWord(strings.TrimRight(w, "0123456789"))
}
