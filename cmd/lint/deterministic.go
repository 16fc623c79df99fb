package main

import (
	"go/ast"
	"go/token"
	"go/types"
	"strconv"
	"strings"
)

// deterministic lists the packages that must give the same output for the same input, so the linter
// forbids clocks, I/O and other nondeterminism in them. The variable shell lists their subpackages
// that are exempt.
var (
	deterministic = []string{"impl/...", "model/...", "linearizability/workload", "linearizability/run/faults", "linearizability/run/invariant", "linearizability/run/search", "linearizability/internal/certificate", "linearizability/probe/internal/decide/outcome", "traces/replay", "cmd/purgelabd/internal/group"}
	shell         = []string{"impl/vfs/osfs", "impl/vfs/powerfs", "impl/node/..."}
)

// bannedImports are the packages that deterministic code must not import, because they expose the
// operating system, goroutine scheduling, or randomness that the caller did not provide.
var bannedImports = []string{"os/...", "net/...", "sync/...", "syscall", "crypto/rand", "math/rand", "unsafe"}

// bannedTime are the functions of package time that read or wait for a clock.
var bannedTime = map[string]bool{
	"Now": true, "Since": true, "Until": true, "Sleep": true, "After": true,
	"AfterFunc": true, "Tick": true, "NewTimer": true, "NewTicker": true,
}

// fromSeed lists the functions of math/rand/v2 that are allowed, because they use no global
// source.
var fromSeed = map[string]bool{"New": true, "NewPCG": true, "NewChaCha8": true, "NewZipf": true}

// unordered is the directive that allows one range over a map. It must give the reason why the
// order does not matter.
const unordered = "//purgelab:unordered "

// checkPackage lints one package. Every package needs a package comment. A package that must be
// deterministic is also checked for sources of nondeterminism, such as map iteration order.
func checkPackage(m *module, p *listed) ([]finding, error) {
	files, err := m.parse(p, p.GoFiles)
	if err != nil || len(files) == 0 {
		return nil, err
	}
	var out []finding
	documented := false
	for _, f := range files {
		documented = documented || f.Doc != nil
	}
	if !documented {
		out = append(out, m.at(files[0].Package, "package-comment", "package %s has no comment that says what it is", p.ImportPath))
	}
	rel := m.rel(p.ImportPath)
	if !matchesAny(deterministic, rel) || matchesAny(shell, rel) {
		return out, nil
	}
	info, err := m.check(p, files)
	if err != nil {
		return nil, err
	}
	for _, f := range files {
		w := &walker{m: m, info: info, allowed: m.allowedLines(f)}
		w.file(f)
		out = append(out, w.found...)
	}
	return out, nil
}

// allowedLines returns the lines on which a purgelab:unordered directive allows a range over a map:
// the directive's own line and the next.
func (m *module) allowedLines(f *ast.File) map[int]bool {
	lines := map[int]bool{}
	for _, group := range f.Comments {
		for _, c := range group.List {
			reason, ok := strings.CutPrefix(c.Text, unordered)
			if ok && len(strings.Fields(reason)) >= 2 {
				line := m.fset.Position(c.Pos()).Line
				lines[line], lines[line+1] = true, true
			}
		}
	}
	return lines
}

// walker searches one file for constructs that deterministic code must not use.
type walker struct {
	m       *module
	info    *types.Info
	allowed map[int]bool
	found   []finding
}

func (w *walker) report(pos token.Pos, rule, format string, args ...any) {
	w.found = append(w.found, w.m.at(pos, rule, format, args...))
}

func (w *walker) file(f *ast.File) {
	for _, im := range f.Imports {
		path, _ := strconv.Unquote(im.Path.Value)
		if matchesAny(bannedImports, path) {
			w.report(im.Pos(), "import", "%s in a deterministic package", path)
		}
	}
	ast.Inspect(f, w.visit)
}

func (w *walker) visit(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.GoStmt:
		w.report(n.Pos(), "goroutine", "go statement in a deterministic package")
	case *ast.SelectStmt:
		w.report(n.Pos(), "goroutine", "select statement in a deterministic package")
	case *ast.ChanType:
		w.report(n.Pos(), "goroutine", "channel in a deterministic package")
	case *ast.Ident:
		w.use(n)
	case *ast.CallExpr:
		return w.call(n)
	case *ast.BlockStmt:
		w.block(n.List)
	case *ast.CaseClause:
		w.block(n.Body)
	}
	return true
}

// use reports an identifier that refers to a nondeterministic name of another package, such as
// time.Now.
func (w *walker) use(id *ast.Ident) {
	fn, ok := w.info.Uses[id].(*types.Func)
	if !ok || fn.Pkg() == nil {
		return
	}
	method := fn.Signature().Recv() != nil
	switch path, name := fn.Pkg().Path(), fn.Name(); {
	case path == "time" && !method && bannedTime[name]:
		w.report(id.Pos(), "clock", "time.%s in a deterministic package: time is handed in", name)
	case path == "math/rand/v2" && !method && !fromSeed[name]:
		w.report(id.Pos(), "global-rand", "rand.%s in a deterministic package: randomness is handed in", name)
	case path == "maps" && (name == "Keys" || name == "Values" || name == "All"):
		w.mapOrder(id.Pos(), "maps."+name)
	case path == "reflect" && method && (name == "MapKeys" || name == "MapRange"):
		w.mapOrder(id.Pos(), "reflect "+name)
	}
}

// call inspects a function call. If the call sorts its first argument, that argument is not checked
// for map iteration order, which allows slices.Sorted(maps.Keys(m)).
func (w *walker) call(c *ast.CallExpr) bool {
	if !w.sorts(c) {
		return true
	}
	if _, ok := c.Args[0].(*ast.CallExpr); !ok {
		return true
	}
	for _, arg := range c.Args[1:] {
		ast.Inspect(arg, w.visit)
	}
	return false
}

// sorts reports whether a call sorts its first argument.
func (w *walker) sorts(c *ast.CallExpr) bool {
	sel, ok := c.Fun.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	fn, ok := w.info.Uses[sel.Sel].(*types.Func)
	if !ok || fn.Pkg() == nil || len(c.Args) == 0 {
		return false
	}
	switch fn.Pkg().Path() {
	case "slices":
		return strings.HasPrefix(fn.Name(), "Sort")
	case "sort":
		return fn.Name() == "Strings" || fn.Name() == "Ints" || strings.HasPrefix(fn.Name(), "Slice")
	}
	return false
}

// block flags each loop in list that iterates over a map, because the order is random. A loop is
// allowed if it only fills a slice that a later statement in list sorts.
func (w *walker) block(list []ast.Stmt) {
	for i, s := range list {
		if l, ok := s.(*ast.LabeledStmt); ok {
			s = l.Stmt
		}
		r, ok := s.(*ast.RangeStmt)
		if !ok {
			continue
		}
		if _, isMap := w.info.TypeOf(r.X).Underlying().(*types.Map); !isMap {
			continue
		}
		if into := collectsInto(r); into != "" && w.sortedLater(list[i+1:], into) {
			continue
		}
		w.mapOrder(r.Pos(), "range over a map")
	}
}

func (w *walker) mapOrder(pos token.Pos, what string) {
	if w.allowed[w.m.fset.Position(pos).Line] {
		return
	}
	w.report(pos, "map-order", "%s in a deterministic package: sort the keys, or say why order shows nowhere in a comment %sREASON", what, unordered)
}

// collectsInto returns the name of the slice that the body of a range loop appends to, provided that
// the body does nothing else. The append may be inside an if statement.
func collectsInto(r *ast.RangeStmt) string {
	if len(r.Body.List) != 1 {
		return ""
	}
	s := r.Body.List[0]
	if cond, ok := s.(*ast.IfStmt); ok && cond.Else == nil && len(cond.Body.List) == 1 {
		s = cond.Body.List[0]
	}
	a, ok := s.(*ast.AssignStmt)
	if !ok || len(a.Lhs) != 1 || len(a.Rhs) != 1 {
		return ""
	}
	c, ok := a.Rhs[0].(*ast.CallExpr)
	if !ok || len(c.Args) == 0 {
		return ""
	}
	if fn, ok := c.Fun.(*ast.Ident); !ok || fn.Name != "append" {
		return ""
	}
	into := types.ExprString(a.Lhs[0])
	if types.ExprString(c.Args[0]) != into {
		return ""
	}
	return into
}

func (w *walker) sortedLater(rest []ast.Stmt, name string) bool {
	for _, s := range rest {
		e, ok := s.(*ast.ExprStmt)
		if !ok {
			continue
		}
		c, ok := e.X.(*ast.CallExpr)
		if ok && w.sorts(c) && types.ExprString(c.Args[0]) == name {
			return true
		}
	}
	return false
}
