package models

import (
	"fmt"
	"strconv"
	"strings"
)

// Bounds says how far a model has searched.
type Bounds struct {
	Model string `json:"bounded"`
	// Limits holds the numbers and sets of the configuration on which the model depends, as NAME=VALUE.
	// Those of a simulation begin with the size and the seed of its sample.
	Limits []string `json:"bounds"`
	// Raised is a setting for Override that raises one of them. It is empty if the model has no maximum,
	// or only samples.
	Raised string `json:"raise,omitempty"`
}

// Bounds returns the bounds of the plan's models that must pass.
func (p *Plan) Bounds() ([]Bounds, error) {
	var list []Bounds
	for _, m := range p.Models {
		if m.Expect != ExpectPass {
			continue
		}
		read, err := m.Names(p.edit.after.dir)
		if err != nil {
			return nil, err
		}
		b := Bounds{Model: m.Name}
		if m.Samples() {
			b.Limits = []string{fmt.Sprint("behaviours=", m.Count), fmt.Sprint("steps=", m.Steps), fmt.Sprint("seed=", m.Seed)}
		}
		for _, a := range p.edit.after.config(m).Constants() {
			n, err := strconv.Atoi(a.Value)
			maximum := err == nil && strings.HasPrefix(a.Name, "Max")
			if !read[a.Name] || !maximum && n == 0 && !strings.HasPrefix(a.Value, "{") {
				continue
			}
			b.Limits = append(b.Limits, a.Name+"="+strings.Join(strings.Fields(a.Value), ""))
			if maximum && !m.Samples() && b.Raised == "" {
				b.Raised = fmt.Sprintf("%s=%d", a.Name, n+1)
			}
		}
		list = append(list, b)
	}
	return list, nil
}
