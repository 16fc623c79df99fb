package sim

import "purgelab/impl/defect"

// defectKeepsDeletedFiles reports whether a deleted partition's files must stay on disk, because
// the injected bug makes a recreated partition read them.
func (c *Cluster) defectKeepsDeletedFiles() bool {
	return c.o.Defects.Has(defect.NamesakeBookmarks, defect.FloorKeptAcrossIncarnations)
}
