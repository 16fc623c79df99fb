package fields

import (
	"cmp"
	"flag"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/doctest"
	"purgelab/internal/tabular"
	"purgelab/model/operation"
)

var update = flag.Bool("update", false, "rewrite the generated tables of the manual")

const referencePage = "../../../docs/reference/fields.md"

func TestReferenceShowsWhoIsResponsible(t *testing.T) {
	who := map[Cause]string{Broker: "The broker", Client: "The client"}
	table := tabular.Table{Header: []string{"Errors", "In the reply to", "Responsible"}}
	for _, row := range causes {
		table.Add(doctest.CodeList(row.errors...), cmp.Or(doctest.CodeList(row.requests...), "any request"), who[row.cause])
	}
	doctest.Generated(t, referencePage, "responsible", table.Markdown(), *update)
}

func TestReferenceShowsErrorsWithoutEffect(t *testing.T) {
	table := tabular.Table{Header: []string{"Write", "Errors after which it has had no effect"}}
	table.Add("Any write", doctest.CodeList(rejections...))
	for _, f := range operation.Functions(func(k *operation.Kind) bool { return k.Writes && k.Contracts&operation.Kafka != 0 }) {
		further := slices.DeleteFunc(slices.Clone(kafkaErrorNames), func(name string) bool {
			return KafkaError(name).PromisesNoEffect() || !KafkaError(name).hasNoEffect(f, false)
		})
		if len(further) > 0 {
			table.Add(doctest.CodeList(f), "Also "+doctest.CodeList(further...))
		}
	}
	doctest.Generated(t, referencePage, "no effect", table.Markdown(), *update)
}

func TestReferenceShowsTheSynonyms(t *testing.T) {
	either := func(f operation.Fields) string { return "`" + strings.Join(f.Keys(), "` or `") + "`" }
	certain := tabular.Table{Header: []string{"Names", "Read as"}}
	doubtful := tabular.Table{Header: []string{"Names", "May mean"}}
	for _, row := range synonymTable {
		table := &certain
		if row.meaning.doubtful {
			table = &doubtful
		}
		table.Add(doctest.CodeList(strings.Fields(row.names)...), either(row.meaning.fields))
	}
	for _, stem := range stems {
		doubtful.Add("Any other that contains one of "+doctest.CodeList(stem.words...), either(stem.fields))
	}
	doctest.Generated(t, referencePage, "synonyms", certain.Markdown(), *update)
	doctest.Generated(t, referencePage, "doubtful names", doubtful.Markdown(), *update)

	outer := tabular.Table{Header: []string{"Names", "Read as", "In"}}
	for _, place := range []struct {
		name     string
		synonyms map[string]string
	}{{"A table's header", columnSynonyms}, {"A JSON event", eventSynonyms}, {"A record", recordSynonyms}} {
		for _, field := range slices.Sorted(maps.Keys(place.synonyms)) {
			outer.Add(doctest.CodeList(strings.Fields(place.synonyms[field])...), doctest.CodeList(field), place.name)
		}
	}
	doctest.Generated(t, referencePage, "outer names", outer.Markdown(), *update)
}

func TestReferenceDescribesEveryFieldOnTheWire(t *testing.T) {
	page, err := os.ReadFile(referencePage)
	require.NoError(t, err)
	for _, name := range wireFields {
		require.Contains(t, string(page), "\n| `"+name+"` |")
	}
}

func TestReferenceExamplesOfLogNames(t *testing.T) {
	page, err := os.ReadFile(referencePage)
	require.NoError(t, err)
	tables := tabular.ParseTables(string(page))
	i := slices.IndexFunc(tables, func(table tabular.Table) bool { return table.Header[0] == "The field's name" })
	require.GreaterOrEqual(t, i, 0)
	roles := []LogRole{NamesTopic, MayNameLog, MayNameTopic, Unrelated}
	require.Len(t, tables[i].Rows, len(roles))
	for n, row := range tables[i].Rows {
		for example := range strings.SplitSeq(row[1], ", ") {
			require.Equal(t, roles[n], RoleOf(strings.Trim(example, "`")), example)
		}
	}
}
