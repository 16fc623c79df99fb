// Package sany parses a TLA+ module with SANY, the parser in TLC's jar, and returns its
// syntax tree with all names resolved.
package sany

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"purgelab/traces/tlc"
)

// maxBytes is the size of the largest module that Parse reads.
const maxBytes = 1 << 20

// Module holds what one TLA+ file declares, in the order of the file.
type Module struct {
	Name        string
	Constants   []*Decl
	Variables   []*Decl
	Definitions map[string]*Decl
	Assumptions []*Expr
	Theorems    []*Expr
}

// Kind says what sort of declaration a name in a TLA+ module refers to.
type Kind int

const (
	// Unknown is syntax that this package does not convert, such as a label or a LAMBDA, or
	// an operator of a module other than Naturals, Integers and Sequences. The name describes it.
	Unknown Kind = iota
	// Builtin is an operator of TLA+ itself, or of Naturals, Integers or Sequences.
	Builtin
	Number // the name is its decimal digits
	String // the name is its contents
	Constant
	Variable
	Parameter  // a parameter of a definition, or a bound variable
	Definition // a definition in the module or in a LET
)

// Decl is the declaration that a name in a TLA+ module refers to. Declarations are compared by
// pointer.
type Decl struct {
	Kind Kind
	Name string // SANY's name, such as \land, $FcnApply or Len
	// Params and Body are set for a Definition.
	Params []*Decl
	Body   *Expr
}

// Expr is a TLA+ expression: the operator Op applied to Args. A LET expression is represented by its
// body alone, in which names point directly to the LET's definitions.
type Expr struct {
	Op     *Decl
	Args   []*Expr
	Bounds []Bound // of a quantifier or a constructor
	Level  int     // 0 for a constant, 1 for a state function, 2 for an action, 3 for a temporal formula
	Line   int
	Text   string // the source
}

// Bound is a bound variable with the set that it ranges over.
type Bound struct {
	Name *Decl
	Set  *Expr
}

// Is reports whether e applies one of the named built-in operators.
func (e *Expr) Is(names ...string) bool {
	for _, name := range names {
		if e.Op.Kind == Builtin && e.Op.Name == name {
			return true
		}
	}
	return false
}

var (
	// ErrInvalid marks a file that cannot be read, or is not a self-contained TLA+ module.
	ErrInvalid = errors.New("not a valid module")
	// ErrUnsupported marks a file with an INSTANCE, a second module, or an inherited declaration or
	// assumption, which a Module cannot hold.
	ErrUnsupported = errors.New("is not supported")
)

// Parse parses the TLA+ module in a file. The module may extend only the standard modules. SANY reads
// a copy of the file in an empty directory, so that no neighbouring file can redefine them.
func Parse(ctx context.Context, tool tlc.Tool, file string) (*Module, error) {
	source, err := readSource(file)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	header := moduleHeader.FindSubmatch(source)
	if header == nil {
		return nil, fmt.Errorf("%w: no line of the form ---- MODULE Name ----", ErrInvalid)
	}
	// SANY's output omits a submodule with all its theorems, so only the text shows that there is one.
	if starts := moduleStart.FindAllIndex(source, 2); len(starts) > 1 {
		return nil, fmt.Errorf("line %d: a second module in the file %w", 1+bytes.Count(source[:starts[1][0]], []byte("\n")), ErrUnsupported)
	}
	// SANY requires that a file has the name of its module, which a user's copy may not.
	name := string(header[1])
	root, err := export(ctx, tool, map[string]string{name: string(source)}, name)
	if missing := missingModule.FindStringSubmatch(fmt.Sprint(err)); missing != nil {
		return nil, fmt.Errorf("importing %s %w: a proved module must be self-contained, and may extend only the standard modules Naturals, Integers and Sequences", missing[1], ErrUnsupported)
	} else if err != nil {
		return nil, err
	}
	return convert(root, string(source))
}

// export returns SANY's syntax tree of a module and its imports. sources holds the text of each module
// by name.
func export(ctx context.Context, tool tlc.Tool, sources map[string]string, module string) (*element, error) {
	dir, err := os.MkdirTemp("", "purgelab-sany-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	for name, text := range sources {
		if err := os.WriteFile(filepath.Join(dir, name+".tla"), []byte(text), 0o666); err != nil {
			return nil, err
		}
	}
	name := module + ".tla"
	if tree := tool.SyntaxTree(ctx, dir, name); tree != nil {
		return decode(tree)
	}
	// SANY unpacks the standard modules into java.io.tmpdir. Without -o it downloads a schema.
	java := []string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Dfile.encoding=UTF-8", "-Djava.io.tmpdir=" + dir, "-cp", tool.Jar}
	cmd := exec.CommandContext(ctx, tool.Java, append(java, "tla2sany.xml.XMLExporter", "-o", name)...)
	var log bytes.Buffer
	cmd.Dir, cmd.Stderr = dir, &log
	out, err := cmd.Output()
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case complaint.Match(log.Bytes()):
		// The exporter hides the place of a syntax error, which SANY's own command prints.
		again := exec.CommandContext(ctx, tool.Java, append(java, "tla2sany.SANY", name)...)
		again.Dir = dir
		out, _ := again.CombinedOutput() // the command is expected to fail; only its output matters
		if !strings.Contains(string(out), syntaxMark) {
			out = log.Bytes()
		}
		return nil, ReadErrors(string(out), module)
	case err != nil:
		return nil, fmt.Errorf("SANY: %w: %s", err, explain(log.String()))
	}
	return decode(out)
}

var (
	missingModule = regexp.MustCompile(`(?:Cannot find source file for module |File does not exist: \S*?)(\w+)(?:\.tla| imported)`)
	moduleStart   = regexp.MustCompile(`----[ \t]*MODULE`)
	moduleHeader  = regexp.MustCompile(`----\s*MODULE\s+(\w+)`)
)

// readSource returns the text of a file without a byte order mark and with Unix line ends.
func readSource(file string) ([]byte, error) {
	info, err := os.Stat(file)
	switch {
	case err != nil:
		return nil, err
	case !info.Mode().IsRegular():
		return nil, errors.New("not a regular file")
	case info.Size() > maxBytes:
		return nil, fmt.Errorf("the file has %d bytes, and the limit is %d", info.Size(), maxBytes)
	}
	source, err := os.ReadFile(file)
	if bytes.IndexByte(source, 0) >= 0 {
		return nil, errors.New("the file is not UTF-8 text")
	}
	source = bytes.ReplaceAll(bytes.TrimPrefix(source, []byte("\ufeff")), []byte("\r\n"), []byte("\n"))
	return source, err
}
