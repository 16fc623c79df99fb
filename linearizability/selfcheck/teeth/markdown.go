package teeth

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"purgelab/impl/defect"
	"purgelab/internal/tabular"
)

// notRun is shown in the Markdown table of defects and checking methods where a method has not been
// tried on a defect yet.
const notRun = "not run"

// Markdown renders the table of which checking methods caught which defects.
//
// The first argument is the previous output of Markdown, or "". A cell whose check was skipped or
// interrupted keeps its previous text. The second argument says that m covers only a subset of the
// defects. The previous rows of the other defects, and the previous results with no defect enabled,
// are then kept too.
func (m *Matrix) Markdown(old string, some bool) string {
	table := tabular.Table{Header: m.Header()}
	rows := parseRows(old, table.Header)
	merged := map[string][]string{}
	if some {
		maps.Copy(merged, rows)
	}
	for i := range m.Rows {
		r := &m.Rows[i]
		cells := r.Text()
		for k, l := range Layers {
			if r.Tooth.must(l) && !slices.Contains(m.Layers, l) || r.Cells[k].wasInterrupted() {
				column := slices.Index(table.Header, string(l))
				cells[column] = notRun
				if before, ok := rows[r.Tooth.Name]; ok {
					cells[column] = before[column]
				}
			}
		}
		merged[r.Tooth.Name] = cells
	}
	designs := []string{"ordered", "advance", "reset-record"}
	table.Rows = slices.SortedFunc(maps.Values(merged), func(a, b []string) int {
		return cmp.Or(slices.Index(designs, a[1])-slices.Index(designs, b[1]), cmp.Compare(a[0], b[0]))
	})

	controls := map[string]string{} // by Control.Of
	for line := range strings.Lines(old) {
		if text, ok := strings.CutPrefix(strings.TrimSpace(line), "- "); ok {
			of, _, _ := strings.Cut(text, ":")
			controls[of] = text
		}
	}
	if !some {
		for i := range m.Controls {
			controls[m.Controls[i].Of] = m.Controls[i].String()
		}
	}
	page := table.Markdown() + "\nControls, with no defect enabled:\n\n"
	for _, text := range slices.Sorted(maps.Values(controls)) {
		page += "- " + text + "\n"
	}
	return page
}

// parseRows reads back a page that Matrix.Markdown wrote. It returns the table rows by defect name,
// with their cells in the order of header. A column that the page lacks reads as "not run".
func parseRows(page string, header []string) map[string][]string {
	rows := map[string][]string{}
	for _, t := range tabular.ParseTables(page) {
		if len(t.Header) < 3 || t.Header[0] != header[0] {
			continue
		}
		for _, cells := range t.Rows {
			row := slices.Repeat([]string{notRun}, len(header))
			for i, name := range t.Header {
				if column := slices.Index(header, name); column >= 0 {
					row[column] = cmp.Or(cells[i], notRun)
				}
			}
			row[0] = defect.CurrentName(row[0])
			rows[row[0]] = row
		}
	}
	return rows
}
