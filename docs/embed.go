// Package docs embeds the manual, so that "purgelab help" can explain the program's output without a checkout.
package docs

import "embed"

// Files holds the pages of the manual, without the findings and the track record.
//
//go:embed *.md reference/*.md
var Files embed.FS
