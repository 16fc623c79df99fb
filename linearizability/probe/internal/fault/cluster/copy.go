package cluster

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// SaveData copies the data directory of each node, for RestoreData. The nodes must be down.
func (c *Cluster) SaveData() error {
	for _, n := range c.Nodes {
		if err := os.Mkdir(c.savedData(n), 0o700); err != nil {
			return err
		}
		if err := copyDirectory(n.DataDir, c.savedData(n)); err != nil {
			return err
		}
	}
	return nil
}

// RestoreData undoes all changes to the data directories since SaveData. The nodes must be down.
func (c *Cluster) RestoreData() error {
	for i, n := range c.Nodes {
		if err := c.Wipe(i, "*"); err != nil {
			return err
		}
		if err := copyDirectory(c.savedData(n), n.DataDir); err != nil {
			return err
		}
	}
	return nil
}

func (c *Cluster) savedData(n *Node) string { return filepath.Join(c.dir, n.Name+".saved") }

// copyDirectory keeps owners, modes, links and holes, which os.CopyFS does not.
func copyDirectory(from, to string) error {
	program, err := exec.LookPath("cp")
	if err != nil {
		program = "/bin/cp"
	}
	if out, err := exec.Command(program, "-a", from+"/.", to).CombinedOutput(); err != nil {
		return fmt.Errorf("copying a data directory: %w: %s", err, strings.TrimSpace(string(out)))
	}
	return nil
}
