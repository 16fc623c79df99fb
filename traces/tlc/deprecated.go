package tlc

// WithoutProperties returns the text of a configuration without its invariants and temporal properties.
//
// Deprecated: purgelab no longer uses it.
func WithoutProperties(text string) string {
	return ParseConfigFile(text).WithoutProperties().String()
}
