package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"purgelab/internal/suite"
)

const suitePackage = "purgelab/internal/suite"

// symbol is a top-level declaration. All methods of one name in a package share a symbol, which can
// only add tests to a suite.
type symbol struct{ pkg, name string }

// markers lists the functions whose callers belong to each suite.
var markers = map[suite.Name][]symbol{
	suite.IntegrationSuite: {{suitePackage, "Integration"}},
	suite.E2ESuite:         {{suitePackage, "E2E"}, {suitePackage, "Servers"}},
	suite.NightlySuite:     {{suitePackage, "Nightly"}, {suitePackage, "Exhaustive"}, {"pgregory.net/rapid", "Check"}},
}

var testName = regexp.MustCompile(`^(Test|Fuzz|Example)`)

// members holds the tests of each suite after the quick one.
type members map[suite.Name][]symbol

// findMembers finds the tests of the working directory's module that refer to a marker, directly or
// through other declarations.
func findMembers() (members, error) {
	lines, err := goList("{{.ImportPath}} {{.Dir}}", "./...")
	if err != nil {
		return nil, err
	}
	users := references{}
	for _, line := range lines {
		pkg, dir, _ := strings.Cut(line, " ")
		if err := users.addPackage(pkg, dir); err != nil {
			return nil, err
		}
	}
	m := members{}
	for _, name := range suite.Names {
		m[name] = slices.DeleteFunc(users.closure(markers[name]), func(s symbol) bool { return !testName.MatchString(s.name) })
	}
	return m, nil
}

// selection returns those of some packages that have tests of a suite, and the tests' pattern for -run.
func (m members) selection(name suite.Name, all []string) (packages []string, run string, err error) {
	var tests []string
	for _, pkg := range all {
		for _, test := range m[name] {
			if test.pkg == pkg {
				packages, tests = append(packages, pkg), append(tests, test.name)
			}
		}
	}
	if len(tests) == 0 {
		return nil, "", fmt.Errorf("the %s suite has no test in %s", name, strings.Join(all, " "))
	}
	return slices.Compact(packages), "^(" + strings.Join(tests, "|") + ")$", nil
}

func goList(format string, patterns ...string) ([]string, error) {
	cmd := exec.Command("go", append([]string{"list", "-find", "-f", format}, patterns...)...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	return strings.Split(strings.TrimSpace(string(out)), "\n"), nil
}

// references maps a symbol to the declarations that mention it.
type references map[symbol][]symbol

// addPackage adds the test files of a package, and its other files that import package testing.
func (r references) addPackage(pkg, dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if filepath.Ext(e.Name()) != ".go" {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(dir, e.Name()), nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		imports := importsOf(file)
		if strings.HasSuffix(e.Name(), "_test.go") || imports["testing"] != "" || imports["suite"] != "" {
			r.addFile(pkg, file, imports)
		}
	}
	return nil
}

// importsOf maps the names of a file's imports to their paths.
func importsOf(file *ast.File) map[string]string {
	imports := map[string]string{}
	for _, spec := range file.Imports {
		imported := strings.Trim(spec.Path.Value, `"`)
		if spec.Name != nil {
			imports[spec.Name.Name] = imported
		} else {
			imports[path.Base(imported)] = imported
		}
	}
	return imports
}

func (r references) addFile(pkg string, file *ast.File, imports map[string]string) {
	ast.Inspect(file, func(n ast.Node) bool {
		var declared []*ast.Ident
		switch n := n.(type) {
		case *ast.FuncDecl:
			declared = []*ast.Ident{n.Name}
		case *ast.ValueSpec:
			declared = n.Names
		}
		for _, name := range declared {
			r.addDeclaration(symbol{pkg, name.Name}, n, imports)
		}
		return declared == nil
	})
}

func (r references) addDeclaration(user symbol, declaration ast.Node, imports map[string]string) {
	add := func(used symbol) { r[used] = append(r[used], user) }
	ast.Inspect(declaration, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			if x, ok := n.X.(*ast.Ident); ok && imports[x.Name] != "" {
				add(symbol{imports[x.Name], n.Sel.Name})
				return false
			}
		case *ast.Ident:
			add(symbol{user.pkg, n.Name})
			if dotted := imports["."]; dotted != "" {
				add(symbol{dotted, n.Name})
			}
		}
		return true
	})
}

// closure returns some symbols and all that refer to them.
func (r references) closure(from []symbol) []symbol {
	found := slices.Clone(from)
	for i := 0; i < len(found); i++ {
		for _, user := range r[found[i]] {
			if !slices.Contains(found, user) {
				found = append(found, user)
			}
		}
	}
	return found
}
