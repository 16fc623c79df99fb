package exhaustive

import (
	"fmt"

	"purgelab/linearizability/internal/shortscript"
	"purgelab/linearizability/probe/internal/script"
)

// Protocol is the theme of the scripts that each run one of Options.Cases.
const Protocol shortscript.Theme = "protocol"

// addProtocol adds those scripts to the first shard. All are required.
func (p *Plan) addProtocol() {
	if p.Shard.Number != 1 {
		return
	}
	for _, name := range p.Cases {
		r := &requirement{description: fmt.Sprintf("%s: %s", Protocol, name)}
		c := &Case{Theme: Protocol, Length: 1, requirement: r, Script: p.newScript(&p.Default)}
		c.Steps = []script.Step{{Verb: script.Case, Name: name}}
		p.protocol, p.required = append(p.protocol, c), append(p.required, r)
	}
}

func (p *Plan) protocolScope() Scope {
	s := Scope{Theme: string(Protocol)}
	for _, c := range p.protocol {
		if c.requirement.decided {
			s.Scripts++
		}
	}
	if s.Scripts == len(p.protocol) {
		s.Steps = 1
	} else {
		s.NextShare = float64(s.Scripts) / float64(len(p.protocol))
	}
	return s
}
