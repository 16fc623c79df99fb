package doctest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/tabular"
)

// The manual's tables of constants and JSON fields come from doc comments. Only the first paragraph of a comment is shown,
// so remarks for readers of the code belong in a second one. The first word is the Go name, which a user does not know:
//
//	Loss is the probability that ...   becomes   The probability that ...
//	Isolate cuts the replicas off ...  becomes   It cuts the replicas off ...

// Descriptions holds the doc comments of some declarations, by the names that a user writes.
type Descriptions struct {
	t        testing.TB
	names    []string // in the order of the source
	comments map[string]comment
}

type comment struct {
	goName string
	doc    *ast.CommentGroup
}

func (d *Descriptions) add(quotedName string, c comment) {
	name, err := strconv.Unquote(quotedName)
	require.NoError(d.t, err)
	d.names, d.comments[name] = append(d.names, name), c
}

// DescribeConstants describes the exported string constants of a type, as in "Class" or "broker.Class", by their values.
// The pattern selects the source files.
func DescribeConstants(t testing.TB, pattern, typeName string) *Descriptions {
	return describe(t, pattern, func(d *Descriptions, decl *ast.GenDecl, spec ast.Spec) {
		value, ok := spec.(*ast.ValueSpec)
		if !ok || decl.Tok != token.CONST || !value.Names[0].IsExported() || value.Type == nil || types.ExprString(value.Type) != typeName {
			return
		}
		doc := value.Doc
		if !decl.Lparen.IsValid() {
			doc = decl.Doc
		}
		if text, ok := value.Values[0].(*ast.BasicLit); ok { // otherwise it repeats another constant
			d.add(text.Value, comment{value.Names[0].Name, doc})
		}
	})
}

// Constants returns the values that DescribeConstants finds. It reads the source, so that a test also finds a constant
// that no list in the code has.
func Constants(t testing.TB, pattern, typeName string) []string {
	return DescribeConstants(t, pattern, typeName).names
}

// DescribeFields describes the fields of a struct type that have a JSON name. The pattern selects the source files.
func DescribeFields(t testing.TB, pattern, typeName string) *Descriptions {
	return describe(t, pattern, func(d *Descriptions, _ *ast.GenDecl, spec ast.Spec) {
		declared, ok := spec.(*ast.TypeSpec)
		if !ok || declared.Name.Name != typeName {
			return
		}
		for _, field := range declared.Type.(*ast.StructType).Fields.List {
			if field.Tag == nil {
				continue
			}
			name, _, _ := strings.Cut(reflect.StructTag(strings.Trim(field.Tag.Value, "`")).Get("json"), ",")
			if name != "-" {
				d.add(strconv.Quote(name), comment{field.Names[0].Name, field.Doc})
			}
		}
	})
}

func describe(t testing.TB, pattern string, visit func(*Descriptions, *ast.GenDecl, ast.Spec)) *Descriptions {
	d := &Descriptions{t: t, comments: map[string]comment{}}
	for _, name := range sourceFiles(t, pattern) {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments|parser.SkipObjectResolution)
		require.NoError(t, err)
		for _, decl := range file.Decls {
			if general, ok := decl.(*ast.GenDecl); ok {
				for _, spec := range general.Specs {
					visit(d, general, spec)
				}
			}
		}
	}
	require.NotEmpty(t, d.names, "%s has none of the declarations", pattern)
	return d
}

// sourceFiles returns the files that match a pattern. A directory stands for the Go files below it, without the tests.
func sourceFiles(t testing.TB, pattern string) (files []string) {
	matches, err := filepath.Glob(pattern)
	require.NoError(t, err)
	for _, match := range matches {
		require.NoError(t, filepath.WalkDir(match, func(name string, entry fs.DirEntry, err error) error {
			source := strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go")
			if err == nil && (source || name == match && !entry.IsDir()) {
				files = append(files, name)
			}
			return err
		}))
	}
	return files
}

// Of returns the description of a name. It fails the test if there is none.
func (d *Descriptions) Of(name string) string {
	d.t.Helper()
	c, declared := d.comments[name]
	require.True(d.t, declared, "no declaration describes %q", name)
	paragraph, _, _ := strings.Cut(c.doc.Text(), "\n\n")
	predicate, ok := strings.CutPrefix(strings.Join(strings.Fields(paragraph), " "), c.goName+" ")
	require.True(d.t, ok, "%s needs a doc comment that begins with its name, because the manual shows it for %q", c.goName, name)
	for _, article := range []string{"the", "a", "an"} {
		if noun, ok := strings.CutPrefix(predicate, "is "+article+" "); ok {
			return strings.ToUpper(article[:1]) + article[1:] + " " + noun
		}
	}
	return "It " + predicate
}

// Table returns a Markdown table of all names and their descriptions, with the given titles.
func (d *Descriptions) Table(nameTitle, descriptionTitle string) string {
	table := tabular.Table{Header: []string{nameTitle, descriptionTitle}}
	for _, name := range d.names {
		table.Add(CodeList(name), d.Of(name))
	}
	return table.Markdown()
}
