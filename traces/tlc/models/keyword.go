package models

import (
	"archive/zip"
	"bytes"
	"io/fs"

	"purgelab/traces/internal/config"
	"purgelab/traces/tlc"
)

// configReader is the class of TLC that holds the keywords of a configuration.
const configReader = "tlc2/tool/impl/ModelConfig.class"

// unknownKeyword returns a keyword of a configuration that has stopped TLC because it is too old for it, or "". TLC takes
// such a keyword for a name in the section before it, so its own message depends on that section.
func unknownKeyword(tool tlc.Tool, cfg config.File, res *tlc.Result) string {
	if len(res.Errors) == 0 || res.Generated > 0 || res.Code == tlc.CodeParse {
		return ""
	}
	jar, err := zip.OpenReader(tool.Jar)
	if err != nil {
		return ""
	}
	defer jar.Close()
	class, err := fs.ReadFile(jar, configReader)
	for _, keyword := range []string{config.Alias, config.Postcondition} {
		if err == nil && cfg.Name(keyword) != "" && !bytes.Contains(class, []byte(keyword)) {
			return keyword
		}
	}
	return ""
}
