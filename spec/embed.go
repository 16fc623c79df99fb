// Package spec embeds the TLA+ specification, so that an installed program can check
// it without a checkout. README.md in this directory describes the modules.
package spec

import "embed"

// Files holds the modules, the TLC configurations and manifest.json.
//
//go:embed README.md manifest.json *.tla */*.tla */*.cfg
var Files embed.FS
