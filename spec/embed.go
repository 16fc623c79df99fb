// Package spec embeds the TLA+ specification, so that an installed program can check
// it without a checkout. README.md in this directory describes the modules.
package spec

import "embed"

// Files holds the modules, the TLC configurations, manifest.json and the settings for VS Code.
//
//go:embed README.md manifest.json .vscode/settings.json *.tla *.cfg */*.tla */*.cfg
var Files embed.FS
