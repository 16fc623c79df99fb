package sany

import (
	"bytes"
	"cmp"
	"encoding/xml"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"purgelab/traces/tlc"
)

// element is a node of the XML that SANY exports.
type element struct {
	tag      string
	Text     string
	Children []*element
}

// decode parses SANY's XML. That of the whole specification has a million elements, for which
// xml.Unmarshal is too slow.
func decode(text []byte) (*element, error) {
	open := []*element{{}}
	for in := xml.NewDecoder(bytes.NewReader(text)); ; {
		token, err := in.RawToken()
		if err == io.EOF {
			return open[0].last(), nil
		} else if err != nil {
			return nil, fmt.Errorf("SANY's output: %w", err)
		}
		parent := open[len(open)-1]
		switch token := token.(type) {
		case xml.StartElement:
			e := &element{tag: token.Name.Local}
			parent.Children, open = append(parent.Children, e), append(open, e)
		case xml.EndElement:
			open = open[:max(1, len(open)-1)]
		case xml.CharData:
			parent.Text += string(token)
		}
	}
}

// all returns the descendants on a path of tags.
func (e *element) all(path ...string) []*element {
	if len(path) == 0 {
		return []*element{e}
	}
	var found []*element
	for _, c := range e.Children {
		if c.tag == path[0] {
			found = append(found, c.all(path[1:]...)...)
		}
	}
	return found
}

// first returns the first descendant on a path, or an empty element.
func (e *element) first(path ...string) *element {
	if found := e.find(path); found != nil {
		return found
	}
	return &element{}
}

func (e *element) find(path []string) *element {
	if len(path) == 0 {
		return e
	}
	for _, c := range e.Children {
		if c.tag != path[0] {
			continue
		}
		if found := c.find(path[1:]); found != nil {
			return found
		}
	}
	return nil
}

// last returns the last child, or an empty element.
func (e *element) last() *element {
	if len(e.Children) == 0 {
		return &element{}
	}
	return e.Children[len(e.Children)-1]
}

func (e *element) number(path ...string) int {
	n, _ := strconv.Atoi(e.first(path...).Text) // a missing location is line 0
	return n
}

func (e *element) name() string { return e.first("uniquename").Text }

func (e *element) span() tlc.Span {
	l := e.first("location")
	at := func(end string) tlc.Position {
		return tlc.Position{Line: l.number("line", end), Column: l.number("column", end)}
	}
	return tlc.Span{Module: l.first("filename").Text, From: at("begin"), To: at("end")}
}

// entries holds the declarations of the XML, which declares each name once and refers to it by UID.
type entries map[string]*element

func entriesOf(root *element) entries {
	all := entries{}
	for _, e := range root.all("context", "entry") {
		all[e.first("UID").Text] = e.last()
	}
	return all
}

// entry returns the declaration that ref refers to, or an empty element.
func (all entries) entry(ref *element) *element {
	if e := all[ref.first("UID").Text]; e != nil {
		return e
	}
	return &element{}
}

// applied returns the declaration of the operator that e applies, or an empty element.
func (all entries) applied(e *element) *element { return all.entry(e.first("operator").last()) }

func (all entries) operator(e *element) string { return all.applied(e).name() }

// converter turns the XML into a Module.
type converter struct {
	entries
	module string
	lines  []string
	decls  map[string]*Decl
}

func convert(root *element, source string) (*Module, error) {
	c := converter{
		module: root.first("RootModule").Text, lines: strings.Split(source, "\n"),
		entries: entriesOf(root), decls: map[string]*Decl{},
	}
	// An instance's operators have the bodies in TLC's jar, which are placeholders: a < b is a = b.
	if e := c.instance(root); e != nil {
		return nil, fmt.Errorf("line %d: INSTANCE %w; name Naturals, Integers and Sequences in EXTENDS", e.number("location", "line", "begin"), ErrUnsupported)
	}
	for _, node := range root.all("context", "entry", "ModuleNode") {
		if node.name() != c.module {
			continue
		}
		if what := c.inherited(node); what != "" {
			return nil, fmt.Errorf("inheriting %s %w; extend only Naturals, Integers and Sequences", what, ErrUnsupported)
		}
		return c.members(node), nil
	}
	return nil, fmt.Errorf("SANY's output lacks module %q", c.module)
}

// instance returns an INSTANCE of the module at or below e, or nil.
func (c *converter) instance(e *element) *element {
	if e.tag == "InstanceNode" && c.own(e) {
		return e
	}
	for _, child := range e.Children {
		if found := c.instance(child); found != nil {
			return found
		}
	}
	return nil
}

// inherited describes a constant, variable, assumption or theorem that the module has from a module
// that it extends, or returns "". Only definitions may be inherited, because they have no effect
// unless they are used, and decl converts each use.
func (c *converter) inherited(node *element) string {
	for _, ref := range node.Children {
		e := c.entry(ref)
		if e.tag == "" || e.tag == "UserDefinedOpKind" || c.own(e) {
			continue
		}
		what := "an assumption or theorem"
		if e.tag == "OpDeclNode" {
			what = "the declaration of " + e.name()
		}
		return what + " from module " + e.first("location", "filename").Text
	}
	return ""
}

func (c *converter) members(node *element) *Module {
	m := &Module{Name: c.module, Definitions: map[string]*Decl{}}
	refs := slices.DeleteFunc(slices.Clone(node.Children), func(ref *element) bool { return !c.own(c.entry(ref)) })
	slices.SortStableFunc(refs, func(a, b *element) int { return position(c.entry(a)) - position(c.entry(b)) })
	for _, ref := range refs {
		switch d := c.decl(ref); {
		case ref.tag == "AssumeNodeRef":
			m.Assumptions = append(m.Assumptions, c.expr(c.entry(ref).first("body").last()))
		case ref.tag == "TheoremNodeRef":
			m.Theorems = append(m.Theorems, c.expr(c.entry(ref).first("body").last()))
		case d.Kind == Constant:
			m.Constants = append(m.Constants, d)
		case d.Kind == Variable:
			m.Variables = append(m.Variables, d)
		case d.Kind == Definition:
			m.Definitions[d.Name] = d
		}
	}
	return m
}

func position(e *element) int {
	return e.number("location", "line", "begin")<<16 + e.number("location", "column", "begin")
}

func (c *converter) own(e *element) bool { return e.first("location", "filename").Text == c.module }

func (c *converter) decl(ref *element) *Decl {
	id, e := ref.first("UID").Text, c.entry(ref)
	if d := c.decls[id]; d != nil {
		return d
	}
	d := &Decl{Name: e.name()}
	c.decls[id] = d
	switch tag, file := e.tag, e.first("location", "filename").Text; {
	case tag == "BuiltInKind":
		d.Kind = Builtin
	case tag == "FormalParamNode" && e.number("arity") == 0:
		d.Kind = Parameter
	case tag == "OpDeclNode" && e.number("arity") == 0:
		d.Kind = map[int]Kind{2: Constant, 3: Variable}[e.number("kind")]
	case tag == "FormalParamNode" || tag == "OpDeclNode":
		d.Name = "the operator parameter " + d.Name
	case tag != "UserDefinedOpKind":
		d.Name = "the name of a theorem or assumption"
	case len(e.all("recursive")) > 0:
		d.Name = "RECURSIVE " + d.Name
	case c.own(e) && !c.own(e.first("body").last()):
		d.Name = "INSTANCE" // in a LET, where it leaves no other trace
	case c.own(e):
		d.Kind = Definition
		for _, p := range e.all("params", "leibnizparam", "FormalParamNodeRef") {
			d.Params = append(d.Params, c.decl(p))
		}
		d.Body = c.expr(e.first("body").last())
	case file == "Naturals" || file == "Integers" || file == "Sequences":
		d.Kind = Builtin
	default:
		d.Name += " of module " + file
	}
	return d
}

func (c *converter) expr(e *element) *Expr {
	x := &Expr{Level: e.number("level"), Line: e.number("location", "line", "begin"), Text: c.source(e)}
	switch e.tag {
	case "LetInNode":
		return c.expr(e.first("body").last())
	case "NumeralNode":
		x.Op = &Decl{Kind: Number, Name: e.first("IntValue").Text}
	case "StringNode":
		x.Op = &Decl{Kind: String, Name: e.first("StringValue").Text}
		if strings.ContainsRune(x.Op.Name, utf8.RuneError) { // different bytes may have become equal
			x.Op = &Decl{Name: "a string that is not UTF-8"}
		}
	case "AtNode":
		x.Op = &Decl{Kind: Builtin, Name: "@"}
	case "OpApplNode":
		x.Op = c.decl(e.first("operator").last())
		for _, arg := range e.first("operands").Children {
			x.Args = append(x.Args, c.expr(arg))
		}
		for _, b := range e.all("boundSymbols", "bound") {
			if len(b.all("tuple")) > 0 {
				x.Op = &Decl{Name: "a tuple of bound variables"}
			}
			for _, name := range b.all("FormalParamNodeRef") {
				x.Bounds = append(x.Bounds, Bound{c.decl(name), c.expr(b.last())})
			}
		}
	default:
		x.Op = &Decl{Name: cmp.Or(unconverted[e.tag], "this syntax")}
	}
	return x
}

// unconverted describes the nodes that become Unknown.
var unconverted = map[string]string{
	"AssumeProveNode": "ASSUME ... PROVE",
	"DecimalNode":     "a decimal number",
	"LabelNode":       "a label",
	"OpArgNode":       "an operator as an argument",
}

// source returns the TLA+ source text of an element on one line, for error messages. SANY counts a
// tab as several columns, so the excerpt can be misaligned in a line with tabs.
func (c *converter) source(e *element) string {
	first, last := e.number("location", "line", "begin"), e.number("location", "line", "end")
	if first < 1 || last < first || last > len(c.lines) {
		return ""
	}
	lines := slices.Clone(c.lines[first-1 : last])
	end := &lines[len(lines)-1]
	*end = (*end)[:min(len(*end), e.number("location", "column", "end"))]
	lines[0] = lines[0][min(len(lines[0]), max(0, e.number("location", "column", "begin")-1)):]
	return strings.Join(strings.Fields(strings.Join(lines, " ")), " ")
}
