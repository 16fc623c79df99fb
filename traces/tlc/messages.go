package tlc

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
)

// Message is one framed message of TLC's -tool output.
type Message struct {
	Number int
	Class  int // 0 ok, 1 error, 2 bug of TLC, 3 warning, 4 state
	Text   string
}

const classError, classWarning = 1, 3

// The message numbers that this package interprets; tlc2.output.EC lists them all.
const (
	msgErrorPosition      = 2103 // the expressions that TLC was evaluating
	msgAssumptionFalse    = 2104
	msgInvariantInitial   = 2107
	msgPropertyInitial    = 2108
	msgInvariant          = 2110
	msgActionProperty     = 2112
	msgDeadlock           = 2114
	msgTemporal           = 2116
	msgBackToState        = 2122
	msgAssertion          = 2132
	msgUnchangedChanged   = 2143 // a warning
	msgCollector          = 2401 // a warning about the garbage collector, which this package chooses
	msgFinished           = 2186
	msgSuccess            = 2193
	msgDepth              = 2194
	msgStats              = 2199
	msgProgress           = 2200
	msgSimulationProgress = 2209
	msgLiveness           = 2212 // before the search, if a property needs a liveness check
	msgState              = 2217
	msgStuttering         = 2218
	msgVersion            = 2262
	msgCoverageStart      = 2201
	msgActionCoverage     = 2772
	msgExpressionCoverage = 2221
	msgExpressionCost     = 2775 // the same, with the number of values that it allocated
	msgBehaviour          = 2121 // "The behavior up to this point is:"
	msgTemporalBehaviour  = 2264 // "The following behavior constitutes a counter-example:"
	msgFailure            = 9001 // from the launcher: a Failure as JSON
	msgStepNames          = 9002 // from the launcher: the actions of the steps after the first, as JSON
	msgRevisedTrace       = 9003 // from the launcher: a revisedTrace as JSON
	msgTraceResult        = 9004 // from the launcher: a TraceResult as JSON
	msgTraceProgress      = 9005 // from the launcher: the number of matched events
	messageFrame          = "@!@!@"
	frameStart, frameEnd  = messageFrame + "STARTMSG ", messageFrame + "ENDMSG "
	maxLine               = 64 << 20
)

// readMessages parses the output of TLC's -tool mode, which wraps each message in STARTMSG and ENDMSG
// lines. It calls the first callback for each such message, and the second for every other line. It
// drops an unfinished last message, which a killed process leaves.
func readMessages(r io.Reader, message func(Message), line func(string)) error {
	in := bufio.NewScanner(r)
	in.Buffer(make([]byte, 64<<10), maxLine)
	var m Message
	var body []string
	open := false
	for in.Scan() {
		text := in.Text()
		switch {
		case strings.HasPrefix(text, frameStart):
			number, class, ok := frameHeader(text)
			if !ok {
				// The frame is truncated or mixed with other output. Treat it as an error, so that
				// it yields no verdict.
				message(Message{Class: classError, Text: fmt.Sprintf("malformed frame %q", text)})
				continue
			}
			if open && m.Class == classError {
				class = classError // the cause of an error is nested in its frame
			}
			m, body, open = Message{Number: number, Class: class}, nil, true
		case strings.HasPrefix(text, frameEnd):
			if open {
				m.Text = strings.Join(body, "\n")
				message(m)
			}
			open = false
		case open:
			body = append(body, text)
		default:
			line(text)
		}
	}
	return in.Err()
}

// frameHeader parses the line that starts a TLC message, such as "@!@!@STARTMSG 2110:1 @!@!@".
func frameHeader(s string) (number, class int, ok bool) {
	head, _, _ := strings.Cut(strings.TrimPrefix(s, frameStart), " ")
	n, c, _ := strings.Cut(head, ":")
	number, err1 := strconv.Atoi(n)
	class, err2 := strconv.Atoi(c)
	return number, class, err1 == nil && err2 == nil
}

var (
	reNamed    = regexp.MustCompile(`^(?:Invariant|Action property|Property) (.+?) is (?:violated|false)`)
	reStats    = regexp.MustCompile(`^([\d,]+) states generated, ([\d,]+) distinct states found`)
	reProgress = regexp.MustCompile(`^Progress\((-?\d+)\) at [^:]*:\d+:\d+: ([\d,]+) states generated(?: \([^)]*\))?, (-?[\d,]+) distinct states`)
	reQueue    = regexp.MustCompile(`([\d,]+) states left on queue`)
	reDepth    = regexp.MustCompile(`complete state graph search is (\d+)`)
	reState    = regexp.MustCompile(`^(\d+): (?:<?(Initial predicate|Stuttering|Back to state)|<(.+?) line \d+, col )`)
	reClosing  = regexp.MustCompile(`Back to state: <(.+?) line \d+, col `)
	reModule   = regexp.MustCompile(` of module ([A-Za-z0-9_]+)>`)
	reCoverage = regexp.MustCompile(`^<(\S+) line .* of module ([A-Za-z0-9_]+)(?: \([^)]*\))?>: ([\d,]+):([\d,]+)`)
	reName     = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)
)

// reader collects the messages of one TLC run into a Result.
type reader struct {
	printed   func(string) // gets the lines outside of frames, if set
	result    *Result
	most      int64       // the limit on distinct states; 0 means none
	stop      func(error) // ends the run early
	several   bool        // TLC has several workers
	success   bool
	violation Message        // the first message that names or implies a violation
	progress  func(Progress) // gets interim reports, if set
	finished  bool
	badState  error
	closing   string // TLC's name for the action that closes a loop

	validation *Validation
}

func (r *reader) message(m Message) {
	res := r.result
	switch m.Number {
	case msgVersion:
		res.Version = firstLine(m.Text)
	case msgSuccess:
		r.success = true
	case msgLiveness:
		if r.several {
			r.stop(errLiveness)
		}
	case msgFinished:
		r.finished = true
	case msgStats:
		if f := reStats.FindStringSubmatch(m.Text); f != nil {
			res.Generated, res.Distinct = number(f[1]), number(f[2])
		}
	case msgProgress, msgSimulationProgress:
		if f := reProgress.FindStringSubmatch(m.Text); f != nil {
			res.Generated = number(f[2])
			if d := number(f[3]); d >= 0 {
				res.Distinct = d
			}
			r.report(m, int(number(f[1])))
			if r.most > 0 && res.Distinct > r.most && !r.success && r.violation.Number == 0 {
				r.stop(fmt.Errorf("more than %d distinct states", r.most))
			}
		}
	case msgDepth:
		if f := reDepth.FindStringSubmatch(m.Text); f != nil {
			res.Depth = int(number(f[1]))
		}
	case msgState, msgStuttering, msgBackToState:
		r.state(m)
	case msgFailure:
		res.Failure = cmp.Or(res.Failure, parseFailure(m.Text))
	case msgRevisedTrace:
		r.badState = cmp.Or(r.badState, r.reviseTrace(m.Text))
	case msgStepNames:
		nameSteps(res.Trace, m.Text)
	case msgTraceResult:
		r.traceResult(m.Text)
	case msgTraceProgress:
		r.traceProgress(int(number(m.Text)))
	case msgCoverageStart:
		// TLC prints coverage periodically; only the last block counts.
		res.Coverage, res.Expressions = nil, nil
	case msgExpressionCoverage, msgExpressionCost:
		r.expressionCount(m)
	case msgActionCoverage:
		if f := reCoverage.FindStringSubmatch(m.Text); f != nil {
			res.Coverage = append(res.Coverage, ActionCount{Action: f[1], Module: f[2], Distinct: number(f[3]), Total: number(f[4])})
		}
	case msgBehaviour, msgTemporalBehaviour:
		// These messages only introduce the states of a counterexample.
	case msgInvariantInitial, msgPropertyInitial, msgInvariant, msgActionProperty, msgDeadlock, msgTemporal, msgAssumptionFalse, msgAssertion:
		if r.violation.Number == 0 {
			r.violation = m
			r.initialState(m)
		}
	default:
		if m.Number == msgErrorPosition && r.violation.Number == msgAssertion {
			return // the message locates the failed assertion and is not a second error
		}
		if m.Class == classError {
			res.Errors = append(res.Errors, strings.TrimSpace(m.Text))
		}
		if m.Class == classWarning && m.Number != msgCollector {
			res.Warnings = append(res.Warnings, warningOf(m))
		}
	}
}

// report forwards a progress message to the caller, except the one that TLC prints with its verdict.
func (r *reader) report(m Message, depth int) {
	if r.progress == nil || r.success || r.violation.Number != 0 || len(r.result.Errors) > 0 {
		return
	}
	p := Progress{Generated: r.result.Generated, Distinct: r.result.Distinct, Depth: max(depth, 0)}
	if f := reQueue.FindStringSubmatch(m.Text); f != nil && m.Number == msgProgress {
		p.Queue = number(f[1])
	}
	if p.Queue > 0 || m.Number == msgSimulationProgress {
		r.progress(p)
	}
}

func (r *reader) line(s string) {
	if strings.HasPrefix(s, "Parsing file ") || strings.HasPrefix(s, "Semantic processing of module ") {
		return
	}
	if r.printed != nil {
		r.printed(s)
		return
	}
	r.result.Output = append(r.result.Output, s)
}

// state parses one step of a counterexample: a line such as "2: <Press line 18, col 5 …>", and the
// state below it.
func (r *reader) state(m Message) {
	head, rest, _ := strings.Cut(m.Text, "\n")
	f := reState.FindStringSubmatch(head)
	if f == nil {
		r.badState = fmt.Errorf("malformed state header %q", head)
		return
	}
	s := Step{Number: int(number(f[1])), Action: f[2] + f[3]}
	if mod := reModule.FindStringSubmatch(head); mod != nil {
		s.Module = mod[1]
	}
	if m.Number == msgBackToState {
		if named := reClosing.FindStringSubmatch(head); named != nil {
			r.closing = named[1]
		}
		s.Back = s.Number
		s.Number = len(r.result.Trace) + 1
	}
	if strings.TrimSpace(rest) != "" {
		var err error
		if s.State, err = parseState(rest); err != nil && r.badState == nil {
			r.badState = fmt.Errorf("state %d: %w", s.Number, err)
		}
	}
	r.result.Trace = append(r.result.Trace, s)
}

// initialState extracts the state from TLC's message that an initial state violates a property. TLC
// prints that state inside the message instead of as a separate step.
func (r *reader) initialState(m Message) {
	_, rest, ok := strings.Cut(m.Text, "initial state:")
	if !ok {
		return
	}
	state, err := parseState(rest)
	if err != nil {
		r.badState = err
		return
	}
	r.result.Trace = append(r.result.Trace, Step{Number: 1, Action: InitialStep, State: state})
}

// parseState reads "/\ x = 1" lines; a value may run over several lines. A
// specification of one variable is printed without the "/\".
func parseState(text string) ([]Binding, error) {
	var out []Binding
	for part := range strings.SplitSeq("\n"+strings.TrimSpace(text), "\n/\\ ") {
		part = strings.TrimSpace(part)
		if part == "" {
			continue
		}
		name, value, ok := strings.Cut(part, " = ")
		if !ok || !reName.MatchString(name) {
			return out, fmt.Errorf("expected variable = value, found %q", firstLine(part))
		}
		v, err := ParseValue(value)
		if err != nil {
			return out, fmt.Errorf("variable %s: %w", name, err)
		}
		out = append(out, Binding{name, v})
	}
	return out, nil
}

func number(s string) int64 {
	n, _ := strconv.ParseInt(strings.ReplaceAll(s, ",", ""), 10, 64)
	return n
}

func firstLine(s string) string {
	line, _, _ := strings.Cut(strings.TrimSpace(s), "\n")
	return line
}
