package sany

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"purgelab/traces/tlc"
)

// Outline says what a set of modules defines, and which definition uses which. Unlike a Module, it
// converts no expressions, and so supports all of TLA+.
type Outline struct {
	// Units holds the units of all modules, by ID.
	Units map[string]*Unit
	// Scopes maps each module to the names that are visible in it, and each name to the units that
	// it stands for. A name such as I!Op stands for both the instance and the operator. The names
	// Assumptions and Theorems stand for all that the module has or inherits.
	Scopes map[string]map[string][]*Unit

	outliner
	modules map[string]*element
}

// The names under which a scope lists its assumptions and theorems.
const (
	Assumptions = "ASSUME"
	Theorems    = "THEOREM"
)

// The levels of an expression that is more than a constant.
const (
	StateLevel    = 1
	ActionLevel   = 2
	TemporalLevel = 3
)

// Unit is a top-level definition, declaration, instance, assumption or theorem.
type Unit struct {
	Name     string
	Body     tlc.Span
	Operator bool // it is the definition of an operator
	Formula  bool // that operator has a truth value, as far as its syntax shows
	Variable bool // it declares a variable
	Arity    int
	Level    int
	Text     tlc.Span // the body, and the name and parameters before it
	Tree     *Branch
	Uses     map[*Unit]bool
	// Assignments locates, for each branch of an action, its last assignment to a primed variable.
	// It is empty if a branch has none of its own.
	Assignments []tlc.Span
	// Guards locates the conditions on the current state that an action requires. For a state predicate, it
	// holds the body.
	Guards []tlc.Span
	// Changes reports whether it is an action that can do more than stutter.
	Changes bool
	// Tuple reports whether the body is a tuple or the name of one, as that of vars is.
	Tuple bool

	node *element
	tree []*element
}

// ID returns the name of the unit in the form Module!Name.
func (u *Unit) ID() string { return u.Body.Module + "!" + u.Name }

// IsTheorem reports whether the unit is a theorem or a lemma.
func (u *Unit) IsTheorem() bool { return statements[u.node.tag] == Theorems }

// outlineRoot is a generated module with a submodule for each root. It lets one process parse modules
// whose names clash.
const outlineRoot = "PurgelabOutline"

// ParseOutline parses the modules named by roots, and those that they import. sources holds the text of
// each module by name.
func ParseOutline(ctx context.Context, tool tlc.Tool, sources map[string]string, roots []string) (*Outline, error) {
	if len(roots) == 0 {
		return &Outline{Units: map[string]*Unit{}}, nil
	}
	text := "---- MODULE " + outlineRoot + " ----\n"
	for i, root := range roots {
		text += fmt.Sprintf("---- MODULE %s%d ----\nEXTENDS %s\n====\n", outlineRoot, i, root)
	}
	files := maps.Clone(sources)
	files[outlineRoot] = text + "====\n"
	root, err := export(ctx, tool, files, outlineRoot)
	if err != nil {
		return nil, err
	}
	o := outliner{entries: entriesOf(root), units: map[string][]*Unit{}}
	modules := slices.DeleteFunc(root.all("context", "entry", "ModuleNode"), func(m *element) bool { return sources[m.name()] == "" })
	for _, m := range modules {
		o.declare(m)
	}
	out := &Outline{Units: map[string]*Unit{}, Scopes: map[string]map[string][]*Unit{}, outliner: o, modules: map[string]*element{}}
	for _, m := range modules {
		out.Scopes[m.name()], out.modules[m.name()] = o.scope(m), m
		for _, u := range o.units[m.name()] {
			u.Tree, u.tree = o.branch(u, u.Body, "", u.tree...), nil
			out.Units[u.ID()] = u
		}
	}
	return out, nil
}

// outliner turns SANY's XML into units.
type outliner struct {
	entries
	units map[string][]*Unit // by module
}

// declare finds the units in the text of a module.
func (o *outliner) declare(module *element) {
	var own []*element
	for _, ref := range module.Children {
		if e := o.entry(ref); e.span().Module == module.name() {
			own = append(own, e)
		}
	}
	slices.SortStableFunc(own, func(a, b *element) int { return position(a) - position(b) })
	unnamed := map[string]int{}
	numbered := func(kind string) string {
		unnamed[kind]++
		return fmt.Sprint(kind, " ", unnamed[kind])
	}
	for _, e := range own {
		body := e.first("body").last()
		u := &Unit{Name: e.name(), Body: e.span(), Text: e.span(), Level: e.number("level"), Uses: map[*Unit]bool{}, node: e, tree: []*element{e}}
		switch {
		case o.owner(u.Body) != nil: // a further operator of an instance
			continue
		case statements[e.tag] != "":
			u.Name = numbered(statements[e.tag])
		case e.tag == "OpDeclNode":
			u.Variable = isVariable(e)
		case e.tag != "UserDefinedOpKind":
			continue
		case body.tag == "SubstInNode" || body.span().Module != module.name():
			var named bool
			if u.Name, _, named = strings.Cut(u.Name, "!"); !named {
				u.Name = numbered("INSTANCE")
			}
			u.Level, u.tree = 0, body.all("substs", "Subst")
			slices.SortFunc(u.tree, func(a, b *element) int {
				return strings.Compare(o.entry(a.Children[0]).name(), o.entry(b.Children[0]).name())
			})
		default:
			u.Operator, u.Body, u.Assignments, u.Guards = true, body.span(), o.assignments(body), o.guards(body, false)
			u.Formula, u.Arity, u.Tuple = o.isFormula(body, map[*element]bool{}), e.number("arity"), o.isTuple(body)
			u.Changes = u.Formula && u.Level == ActionLevel && o.changesState(body, map[*element]bool{})
			if !u.Text.Contains(u.Body) { // SANY locates a recursive operator at its declaration
				u.Text = u.Body
			}
		}
		o.units[module.name()] = append(o.units[module.name()], u)
	}
}

var statements = map[string]string{"AssumeNode": Assumptions, "TheoremNode": Theorems}

func (o *outliner) scope(module *element) map[string][]*Unit {
	scope := map[string][]*Unit{}
	for _, ref := range module.Children {
		e := o.entry(ref)
		name := e.name()
		if statements[e.tag] != "" {
			name = statements[e.tag]
		}
		scope[name] = append(scope[name], o.resolve(e)...)
	}
	return scope
}

// owner returns the unit that contains a span, or nil.
func (o *outliner) owner(s tlc.Span) *Unit {
	for _, u := range o.units[s.Module] {
		if u.Body.Contains(s) {
			return u
		}
	}
	return nil
}

// resolve returns the units that an entry stands for: the instances through which it is reached, if
// any, and the unit that contains its body.
func (o *outliner) resolve(e *element) []*Unit {
	var units []*Unit
	for ; e.tag != ""; e = e.first("body").last() {
		if u := o.owner(e.span()); u != nil && !slices.Contains(units, u) {
			units = append(units, u)
		}
	}
	return units
}

func (o *outliner) isTuple(e *element) bool {
	d := o.applied(e)
	return d.name() == "$Tuple" || d.tag == "UserDefinedOpKind" && d.number("arity") == 0 && len(d.all("recursive")) == 0 && o.isTuple(body(d))
}

// assignments computes Unit.Assignments for the expression e.
func (o *outliner) assignments(e *element) []tlc.Span {
	if e.tag == "LetInNode" {
		return o.assignments(e.first("body").last())
	}
	var branches []*element
	switch operands := e.first("operands").Children; o.operator(e) {
	case "=", `\in`:
		if o.operator(operands[0]) == "'" {
			return []tlc.Span{e.span()}
		}
	case "$ConjList", `\land`, "$BoundedExists", "$Pair":
		for _, operand := range slices.Backward(operands) {
			if found := o.assignments(operand); found != nil {
				return found
			}
		}
	case "$DisjList", `\lor`, "$Case":
		branches = operands
	case "$IfThenElse":
		branches = operands[1:]
	}
	var all []tlc.Span
	for _, branch := range branches {
		found := o.assignments(branch)
		if found == nil {
			return nil
		}
		all = append(all, found...)
	}
	return all
}

// The operators that combine formulas, and the others whose result is a truth value.
var (
	connectives = []string{"$ConjList", `\land`, "$DisjList", `\lor`, "=>", "$BoundedExists", "$BoundedForall"}
	predicates  = []string{`\lnot`, `\equiv`, "=", "/=", "<", ">", `\leq`, `\geq`, `\in`, `\notin`, `\subseteq`}
)

// guards computes Unit.Guards for the expression e. isFormula says that its place makes it a formula.
func (o *outliner) guards(e *element, isFormula bool) []tlc.Span {
	connective := slices.Contains(connectives, o.operator(e))
	switch {
	case e.tag == "LetInNode":
		return o.guards(e.first("body").last(), isFormula)
	case e.number("level") < ActionLevel && (isFormula || connective || slices.Contains(predicates, o.operator(e))):
		return []tlc.Span{e.span()}
	case !connective || e.number("level") != ActionLevel:
		return nil
	}
	var all []tlc.Span
	for _, operand := range e.first("operands").Children {
		all = append(all, o.guards(operand, true)...)
	}
	return all
}
