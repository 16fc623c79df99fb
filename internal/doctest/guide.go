package doctest

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Step is one thing that a guide tells its reader to do: save a file, or run a command.
type Step struct {
	File   string   // the name under which to save Text; empty for a command
	Text   string   // the file's contents, a command, or all commands of an sh block
	Output []string // what the page shows of the command's output
	Exit   int
	// Exact makes Follow also compare the numbers that look like a duration or a version.
	Exact bool
	// InterruptAt, if not nil, ends the command with SIGINT once its standard error matches. Text must be one command.
	InterruptAt *regexp.Regexp
}

var (
	fencedBlock = regexp.MustCompile("(?ms)^```(\\w*)([^\n]*)\n(.*?)^```$")
	// saveRequest matches the end of the text before a block that the reader must save.
	saveRequest = regexp.MustCompile("Save\\s[^.`]*\\sas\\s`([^`]+)`:\\s*$")
)

// ReadGuide returns the steps of a Markdown file.
func ReadGuide(t *testing.T, name string) []Step {
	page, err := os.ReadFile(name)
	require.NoError(t, err)
	steps := parseGuide(t, string(page))
	require.NotEmpty(t, steps)
	return steps
}

// parseGuide returns the steps of a page in their order. A block of commands with their output may have
// any language: a text block is like a console block, except that TestDocs does not run it.
func parseGuide(t *testing.T, page string) (steps []Step) {
	for _, at := range fencedBlock.FindAllStringSubmatchIndex(page, -1) {
		language, attributes, body := page[at[2]:at[3]], page[at[4]:at[5]], page[at[6]:at[7]]
		save := saveRequest.FindStringSubmatch(page[:at[0]])
		switch {
		case save != nil:
			steps = append(steps, Step{File: save[1], Text: body})
		case language == "sh":
			steps = append(steps, Step{Text: body})
		case strings.Contains("\n"+body, "\n$ "):
			blocks, err := ConsoleBlocks(strings.Split("```console"+attributes+"\n"+body+"```", "\n"))
			require.NoError(t, err, body)
			for _, c := range blocks[0].Commands {
				steps = append(steps, Step{Text: strings.Join(c.Args, " "), Output: c.Output})
			}
			// The commands before the last one prepare it, and must succeed.
			steps[len(steps)-1].Exit = blocks[0].Exit
		}
	}
	return steps
}

// Run runs the step's command in dir.
func (s Step) Run(t *testing.T, dir string) (code int, stdout, stderr string) {
	var out, errs bytes.Buffer
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", s.Text)
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, &out, &errs
	if s.InterruptAt != nil {
		cmd.Args[2] = "exec " + s.Text
		cmd.Stderr = &interrupter{cmd: cmd, at: s.InterruptAt, text: &errs}
	}
	err := cmd.Run()
	require.NotNil(t, cmd.ProcessState, err)
	t.Logf("%.1f CPU s: %s", (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds(), s.Text)
	return cmd.ProcessState.ExitCode(), out.String(), errs.String()
}

// interrupter collects a command's output, and interrupts the command once, when the output first matches.
type interrupter struct {
	cmd  *exec.Cmd
	at   *regexp.Regexp
	text *bytes.Buffer
	done bool
}

func (w *interrupter) Write(p []byte) (int, error) {
	w.text.Write(p)
	if !w.done && w.at.Match(w.text.Bytes()) {
		w.done = true
		_ = w.cmd.Process.Signal(os.Interrupt) // the command may have ended by itself
	}
	return len(p), nil
}

// Follow takes the step in dir, and requires the exit code and the output that the page shows.
func (s Step) Follow(t *testing.T, dir string) {
	if s.File != "" {
		require.NoError(t, os.WriteFile(filepath.Join(dir, s.File), []byte(s.Text), 0o644))
		return
	}
	code, out, errs := s.Run(t, dir)
	require.Equal(t, s.Exit, code, "%s printed:\n%s%s", s.Text, out, errs)
	printed := strings.Split(strings.TrimRight(out, "\n"), "\n")
	mask := maskedIfMeasured
	if s.Exact {
		mask = singleSpaced
	}
	assert.True(t, len(s.Output) == 0 || agreeAfter(mask, s.Output, printed), "%s printed:\n%s", s.Text, out)
}
