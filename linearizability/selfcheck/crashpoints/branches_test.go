package crashpoints

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/tools/cover"
)

// notSubject matches the files of impl/ that are not the subject of a simulation: the drivers and their
// helpers, the fake disks and stores, the code for real files, and the bugs that can be switched on.
var notSubject = regexp.MustCompile(`/impl/(sim|host|node|defect|vfs/(crash|fault|os)fs)/|/(memstore|barebench|enginetest|storetest)/|/(defects|proved)\.go$`)

// BenchmarkErrorBranches lists the error branches of impl/ that neither the guided searches of
// make crash-points nor 400 varied runs reach, and says which of them the short tests of impl/ reach.
func BenchmarkErrorBranches(b *testing.B) {
	for b.Loop() {
		reportErrorBranches(b)
	}
}

func reportErrorBranches(b *testing.B) {
	simulated, tested := coverage{}, coverage{}
	simulated.add(b, ".", "-run", "TestMatrix/guided", "-crash-points", "-jobs", fmt.Sprint(*jobs))
	simulated.add(b, "../../run", "-run", "TestVariedRunsPass", "-seeds", "400")
	tested.add(b, "purgelab/impl/...")
	var total, missed, untested float64
	for _, name := range slices.Sorted(maps.Keys(simulated)) {
		source, err := os.ReadFile(path.Join("../../..", name))
		require.NoError(b, err)
		for _, at := range errorBranches(b, source) {
			total++
			switch {
			case reached(simulated[name], at):
			case reached(tested[name], at):
				missed++
				fmt.Printf("%s:%d: only in a test\n", name, at.Line)
			default:
				missed, untested = missed+1, untested+1
				fmt.Printf("%s:%d: never\n", name, at.Line)
			}
		}
	}
	b.ReportMetric(total, "branches")
	b.ReportMetric(100*missed/total, "%not-simulated")
	b.ReportMetric(100*untested/total, "%never-run")
}

// coverage has the blocks of each file, once for each profile.
type coverage map[string][]cover.ProfileBlock

// add runs go test with these arguments.
func (c coverage) add(b *testing.B, args ...string) {
	file := filepath.Join(b.TempDir(), "profile")
	out, err := exec.Command("go", append([]string{"test", "-timeout=0", "-coverpkg=purgelab/impl/...", "-coverprofile=" + file}, args...)...).CombinedOutput()
	require.NoError(b, err, "%s", out)
	profiles, err := cover.ParseProfiles(file)
	require.NoError(b, err)
	for _, p := range profiles {
		if name := strings.TrimPrefix(p.FileName, "purgelab/"); !notSubject.MatchString(p.FileName) {
			c[name] = append(c[name], p.Blocks...)
		}
	}
}

// errorBranches returns the first statement of each if or case body whose condition looks for an error.
func errorBranches(tb testing.TB, source []byte) (branches []token.Position) {
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, "", source, parser.SkipObjectResolution)
	require.NoError(tb, err)
	add := func(body []ast.Stmt, conditions ...ast.Expr) {
		if len(body) > 0 && slices.ContainsFunc(conditions, findsError) {
			branches = append(branches, files.Position(body[0].Pos()))
		}
	}
	for node := range ast.Preorder(file) {
		switch node := node.(type) {
		case *ast.IfStmt:
			add(node.Body.List, node.Cond)
		case *ast.CaseClause:
			add(node.Body, node.List...)
		}
	}
	return branches
}

var errorName = regexp.MustCompile(`^(e|err|.*Err|failed|IOError)$`)

// findsError reports whether a condition has a term such as err != nil or errors.Is(err, target).
func findsError(condition ast.Expr) bool {
	switch x := ast.Unparen(condition).(type) {
	case *ast.BinaryExpr:
		if x.Op == token.NEQ {
			return lastName(x.Y) == "nil" && errorName.MatchString(lastName(x.X))
		}
		return (x.Op == token.LAND || x.Op == token.LOR) && (findsError(x.X) || findsError(x.Y))
	case *ast.CallExpr:
		f, ok := x.Fun.(*ast.SelectorExpr)
		return ok && lastName(f.X) == "errors"
	}
	return false
}

// lastName returns the name of a variable, a field or a called function.
func lastName(e ast.Expr) string {
	switch x := e.(type) {
	case *ast.Ident:
		return x.Name
	case *ast.SelectorExpr:
		return x.Sel.Name
	case *ast.CallExpr:
		return lastName(x.Fun)
	}
	return ""
}

func reached(blocks []cover.ProfileBlock, at token.Position) bool {
	here := []int{at.Line, at.Column}
	return slices.ContainsFunc(blocks, func(b cover.ProfileBlock) bool {
		return b.Count > 0 && slices.Compare([]int{b.StartLine, b.StartCol}, here) <= 0 && slices.Compare(here, []int{b.EndLine, b.EndCol}) < 0
	})
}

func TestErrorBranches(t *testing.T) {
	branches := errorBranches(t, []byte(`package p
func f() {
	if err := g(); !ok || err != nil { return }
	if err == nil { return }
	if next != nil { return }
	switch {
	case errors.Is(err, target): return
	case !errors.Is(err, other): return
	}
}`))
	require.Len(t, branches, 2)
	blocks := []cover.ProfileBlock{
		{StartLine: 2, StartCol: 10, EndLine: 3, EndCol: 35, Count: 1},
		{StartLine: 3, StartCol: 35, EndLine: 3, EndCol: 45},
		{StartLine: 7, StartCol: 30, EndLine: 7, EndCol: 37, Count: 1},
	}
	require.False(t, reached(blocks, branches[0]), "only its condition ran")
	require.True(t, reached(blocks, branches[1]))
}
