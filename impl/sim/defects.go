package sim

import "purgelab/impl/defect"

// defectKeepsDeletedFiles reports whether a deleted partition's files must stay on disk, because
// the injected bug makes a recreated partition read them.
func (o *Options) defectKeepsDeletedFiles() bool {
	return o.Defects.Has(defect.NamesakeBookmarks, defect.FloorKeptAcrossIncarnations)
}
