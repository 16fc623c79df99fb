package cluster

import (
	"fmt"

	"purgelab/impl/vfs/powerfs"
)

// LackingCall returns an error if a node has made a call that its simulated disk does not have, or that the proxy
// of its store could not serve. c may be nil.
func (c *Cluster) LackingCall() error {
	for i := 0; c != nil && i < len(c.Nodes); i++ {
		if s := c.Nodes[i].Store; s != nil && s.Err() != nil {
			return fmt.Errorf("%s: %w", c.Nodes[i].Name, s.Err())
		}
		if d, simulated := c.Nodes[i].disk.(*powerfs.Disk); simulated && d.Lacking() != "" {
			return fmt.Errorf("%s called %s, which the simulated disk lacks", c.Nodes[i].Name, d.Lacking())
		}
	}
	return nil
}
