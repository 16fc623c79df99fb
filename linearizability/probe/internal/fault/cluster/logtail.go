package cluster

import (
	"io"
	"math"
	"os"
)

// LogSize returns the number of bytes that a node has printed so far. It may be called at any time.
func (c *Cluster) LogSize(node int) int64 {
	info, err := os.Stat(c.Nodes[node].log)
	if err != nil {
		return 0
	}
	return info.Size()
}

// LogFrom returns what a node has printed from an offset on, as far as it can be read. It may be called at any time.
func (c *Cluster) LogFrom(node int, offset int64) []byte {
	f, err := os.Open(c.Nodes[node].log)
	if err != nil {
		return nil
	}
	defer f.Close()
	text, _ := io.ReadAll(io.NewSectionReader(f, offset, math.MaxInt64-offset))
	return text
}
