package external

import (
	"os"
	"slices"
	"strings"

	"al.essio.dev/pkg/shellescape"
	"mvdan.cc/sh/v3/syntax"

	"purgelab/linearizability/probe/internal/fault/cluster"
)

// shellCommand returns the process that runs a user's command in the probe's working directory. If the shell
// remains the server's parent, as in a pipeline, the trap makes it wait for the server's shutdown.
func shellCommand(command string) (cluster.Command, error) {
	dir, err := os.Getwd()
	if err != nil {
		return cluster.Command{}, err
	}
	command, err = execLast(command)
	script := "cd " + shellescape.Quote(dir) + " || exit; trap 'exit $?' TERM; " + command
	return cluster.Command{Args: []string{"sh", "-c", script}}, err
}

// builtins are the commands that may end a script and that are no programs.
var builtins = []string{".", ":", "cd", "command", "eval", "exec", "exit", "source", "wait"}

// execLast makes the last program of a shell command replace the shell, so that the probe sees the server's own
// exit, and the server ends with the probe. It does not change a command that ends in another construct.
func execLast(command string) (string, error) {
	file, err := syntax.NewParser().Parse(strings.NewReader(command), "")
	if err != nil || len(file.Stmts) == 0 {
		return command, err
	}
	call := lastCall(file.Stmts[len(file.Stmts)-1])
	if call == nil || len(call.Args) == 0 {
		return command, nil
	}
	name := call.Args[0].Lit()
	definesIt := func(s *syntax.Stmt) bool {
		function, ok := s.Cmd.(*syntax.FuncDecl)
		return ok && function.Name.Value == name
	}
	if slices.Contains(builtins, name) || slices.ContainsFunc(file.Stmts, definesIt) {
		return command, nil
	}
	at := call.Pos().Offset()
	return command[:at] + "exec env " + command[at:], nil
}

// lastCall returns the simple command with which a statement ends in the foreground, or nil.
func lastCall(s *syntax.Stmt) *syntax.CallExpr {
	if s.Background || s.Negated {
		return nil
	}
	if list, ok := s.Cmd.(*syntax.BinaryCmd); ok && (list.Op == syntax.AndStmt || list.Op == syntax.OrStmt) {
		return lastCall(list.Y)
	}
	call, _ := s.Cmd.(*syntax.CallExpr)
	return call
}
