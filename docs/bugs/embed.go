// Package bugs embeds the scripts of the track record, so that an installed purgelab can replay them.
package bugs

import "embed"

// Files holds the scripts, whose names end in .txt, with those of the subdirectories.
//
//go:embed *
var Files embed.FS
