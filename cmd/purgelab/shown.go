package main

import (
	"io"
	"strings"

	"purgelab/internal/tabular"
	"purgelab/linearizability/verdict"
)

// printShown prints the operations that make up a violation, one per line.
func printShown(w io.Writer, indent string, list []verdict.Shown) error {
	if len(list) == 0 {
		return nil
	}
	t := tabular.Table{Header: []string{"line", "process", "call", "return", "request", "reply"}}
	for _, s := range list {
		line, process, call, ret := s.Labels()
		t.Add(line, process, call, ret, s.Request, s.Answer)
	}
	var b strings.Builder
	if err := t.Write(&b); err != nil {
		return err
	}
	_, err := io.WriteString(w, indent+strings.ReplaceAll(strings.TrimSuffix(b.String(), "\n"), "\n", "\n"+indent)+"\n")
	return err
}
