package probe

import (
	"purgelab/linearizability/probe/internal/search"
	"purgelab/linearizability/report"
)

// SearchPage returns the page of the sweep or the exhaustive probe whose SweepFile is in dir. Its links work if it
// is written to a file in pageDir.
func SearchPage(dir, pageDir string) (report.Page, error) { return search.ReadPage(dir, pageDir) }
