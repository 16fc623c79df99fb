package fault

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
)

// commandTimeout bounds each of the user's commands.
const commandTimeout = 2 * time.Minute

// Command runs the user's --fault-command, and heals with --heal-command.
var Command = &Fault{
	Name: "command", Verb: "command", Needs: UserCommand, Stops: true, Delays: true,
	Says:   "The probe runs your `--fault-command`, and later your `--heal-command`.",
	Report: Report{"Run the fault command.", "Run the heal command, if there is one", adapter.Manual},
	random: schedule{hold: func(stop context.Context, n *Nemesis) {
		if n.HealCommand != "" {
			holdForInterval(stop, n)
		}
	}},
	begin: func(ctx context.Context, n *Nemesis, a *active) error {
		err := n.shell(ctx, "--fault-command", n.FaultCommand)
		a.Effect = err == nil
		a.heal = func(ctx context.Context) error {
			return n.shell(context.WithoutCancel(ctx), "--heal-command", n.HealCommand)
		}
		return err
	},
}

// shell runs the shell command that the user gave with the named flag, unless it is empty.
// Processes that the command starts in the background, such as a broker, keep running.
func (n *Nemesis) shell(ctx context.Context, flag, command string) error {
	if command == "" {
		return nil
	}
	log, err := os.OpenFile(filepath.Join(n.Logs, "commands.log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-c", command)
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = log, log, &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	if err := errors.Join(cmd.Run(), log.Close()); err != nil {
		return fmt.Errorf("%s: %w; see the log commands.log", flag, err)
	}
	return nil
}
