package bugreport

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"

	"purgelab/impl/vfs/powerfs"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/fault/cluster"
)

func (p probe) describeConfiguration(consumers []string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "- Version: %s\n- Nodes: %d\n", code(p.Result.Version), p.Nodes)
	if p.Local() {
		fmt.Fprintf(&b, "- Platform: %s/%s, on loopback\n", runtime.GOOS, runtime.GOARCH)
		b.WriteString(p.describeDisk())
	}
	if size := p.Settings[adapter.PayloadBytes.Name]; size != "" {
		fmt.Fprintf(&b, "- Each message is padded with random text to %s bytes.\n", size)
	}
	if e, ok := p.Topic.Broker.(adapter.Explaining); ok {
		for _, line := range e.Setup(consumers) {
			fmt.Fprintf(&b, "- %s\n", line)
		}
	} else {
		for _, s := range p.KnownSettings() {
			if value := p.Settings[s.Name]; value != "" && s.Name != adapter.PayloadBytes.Name {
				fmt.Fprintf(&b, "- Setting %s (%s)\n", code(s.Name+"="+value), s.Help)
			}
		}
	}
	if p.Needs(fault.Proxy) {
		b.WriteString("- The nodes reach each other through proxies, which hold the traffic back. Replace their addresses with those of the nodes.\n")
	}
	for node := range p.Nodes {
		for _, extension := range []string{".conf", ".properties"} {
			name := cluster.NodeName(node) + extension
			if text, err := p.ReadLog(name); err == nil {
				fmt.Fprintf(&b, "\n`%s`:\n\n```\n%s```\n", name, withoutClusterDir(string(text)))
			}
		}
	}
	return b.String()
}

// describeDisk returns the line of a bug report that names the disk, or "" if no fault needs one.
func (p probe) describeDisk() string {
	switch disk := p.DiskKind(); disk {
	case "":
		return ""
	case powerfs.FUSE:
		return "- Disk: simulated. A power loss may drop each write whose file was not fsynced, and each new name, rename or removal whose directory was not.\n"
	default:
		return fmt.Sprintf("- Disk: %s on a loop device. A power loss drops what the kernel has not yet written to that device.\n", disk)
	}
}

// withoutClusterDir makes the paths in a text relative to the temporary directory of the nodes, so that a program
// starts on new data. It goes by the directory's name, because another probe may have started the nodes.
func withoutClusterDir(text string) string {
	return regexp.MustCompile(regexp.QuoteMeta(filepath.Join(os.TempDir(), "purgelab-probe-"))+`\d+`).ReplaceAllLiteralString(text, ".")
}
