package textfile

import (
	"fmt"

	"purgelab/internal/excerpt"
)

// VersionField names the format version in histories, plans, workloads, scenarios,
// certificates and run directories. A file without it is of version 1.
const VersionField = "format_version"

// CheckVersion refuses every format version but 1.
func CheckVersion(version string) error {
	if version != "1" {
		return fmt.Errorf("unsupported format version %s; this build reads version 1", excerpt.Name(version))
	}
	return nil
}
