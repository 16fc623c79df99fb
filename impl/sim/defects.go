package sim

import "purgelab/impl/defect"

// defectKeepsDeletedFiles reports whether a deleted partition's files stay on disk.
// These defects need them: the next incarnation reads its predecessor's state.
func (c *Cluster) defectKeepsDeletedFiles() bool {
	return c.o.Defects.Has(defect.NamesakeBookmarks, defect.FloorKeptAcrossIncarnations)
}
