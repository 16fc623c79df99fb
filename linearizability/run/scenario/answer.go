package scenario

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"purgelab/model/op"
)

// answerForm is the syntax of a successful answer to one kind of request.
type answerForm struct {
	pattern *regexp.Regexp
	example string
}

func newAnswerForm(pattern, example string) answerForm {
	return answerForm{regexp.MustCompile(`^(` + pattern + `)$`), example}
}

// answerForms gives, for each kind of client request in a scenario file, the syntax of a successful
// reply: a regular expression and an example.
var answerForms = map[string]answerForm{
	"register":        newAnswerForm(`ok`, "ok"),
	"append":          newAnswerForm(`\d+(\.\.\d+)?`, "0..2"),
	"poll":            newAnswerForm(`nothing at \d+|\d+(\.\.\d+)?: .+`, "0..1: a b"),
	"store":           newAnswerForm(`ok`, "ok"),
	"delete-bookmark": newAnswerForm(`ok`, "ok"),
	"bookmark":        newAnswerForm(`none|-?\d+`, "2"),
	"earliest":        newAnswerForm(`-?\d+`, "2"),
	"latest":          newAnswerForm(`-?\d+`, "2"),
	"delete-records":  newAnswerForm(`start \d+`, "start 3"),
	"purge":           newAnswerForm(`(generation|start) \d+`, "generation 1"),
}

var (
	refusalPattern = regexp.MustCompile(`^([a-z-]+)(, start \d+, end \d+)?$`)
	rangePattern   = regexp.MustCompile(`^(\d+)(?:\.\.(\d+))?(?:: (.+))?$`)
)

// requestsAnswered returns the kinds of request, such as "append", to which the expected reply on a
// scenario line may belong. Usually that is the line's own request. The commands "end" and "repeat"
// instead get the reply to one of the client's earlier requests.
func (s *Scenario) requestsAnswered(step *Step) []string {
	if step.verb != "end" && step.verb != "repeat" {
		return []string{step.verb}
	}
	var requests []string
	for _, earlier := range slices.Backward(s.Steps) {
		if earlier.client != step.client || earlier.partition != step.partition || earlier.request == "" {
			continue
		}
		requests = append(requests, earlier.request)
		if step.verb == "end" {
			break // repeat needs all: the design decides which have sequence numbers
		}
	}
	return requests
}

// checkAnswer validates the syntax of text, the expected reply on a line of a scenario file. It must
// be a possible reply to that line's request. column locates text for the error message.
func (s *Scenario) checkAnswer(r *reader, column int, step *Step, text string) error {
	requests := s.requestsAnswered(step)
	if len(requests) == 0 {
		return r.bad(column, "answer %q: the client has sent no request", text)
	}
	if text == "unknown" || isRefusal(text) {
		return nil
	}
	fits := func(request string) bool { return answerForms[request].pattern.MatchString(text) }
	if !slices.ContainsFunc(requests, fits) {
		return r.bad(column, "%q is not an answer to %s: expected an answer like %q, an error code, or unknown",
			text, requests[0], answerForms[requests[0]].example)
	}
	if !validRange(text) {
		return r.bad(column, "answer %q: the range must ascend and have one offset per message", text)
	}
	return nil
}

func isRefusal(text string) bool {
	match := refusalPattern.FindStringSubmatch(text)
	if match == nil {
		return false
	}
	code, err := op.ParseCode(match[1])
	return err == nil && code != op.OK
}

// validRange reports whether the offsets in an answer such as "0..1: a b" agree
// with each other and with its messages. Answers of other forms are valid.
func validRange(text string) bool {
	match := rangePattern.FindStringSubmatch(text)
	if match == nil {
		return true
	}
	first, err := strconv.ParseInt(match[1], 10, 64)
	last := first
	if err == nil && match[2] != "" {
		last, err = strconv.ParseInt(match[2], 10, 64)
	}
	messages := int64(len(strings.Fields(match[3])))
	return err == nil && first <= last && (messages == 0 || messages == last-first+1)
}
