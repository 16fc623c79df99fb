package history

import (
	"encoding/json"
	"io"

	"purgelab/linearizability/internal/jsonl"
)

// Declaration is a history file's own statement of the broker semantics and guarantees against
// which to check it. Every field except Excerpt, Recorded and MaxMarkerDelay corresponds to the flag of purgelab check with the
// same name.
type Declaration struct {
	Semantics     string   `json:"semantics"`
	Allow         []string `json:"allow,omitempty"`
	Commits       string   `json:"commits,omitempty"`
	MaxPurgeDelay string   `json:"max_purge_delay,omitempty"`
	DeliveryLimit *uint32  `json:"delivery_limit,omitempty"`
	Limits        Limits   `json:"limits,omitzero"`
	// MaxMarkerDelay bounds how long a transaction stays open after its end is acknowledged. It defaults to MaxPurgeDelay.
	MaxMarkerDelay string `json:"max_marker_delay,omitempty"`
	// TimeUnit is the unit of the file's numeric times: ns, us, ms or s. It is empty if that is unknown.
	TimeUnit string `json:"time_unit,omitempty"`
	// Excerpt is "contiguous" or "sparse" if the file holds only some operations of a history.
	Excerpt string `json:"excerpt,omitempty"`
	// Recorded says that a recorder has tried to read back every acknowledged write. A pass then accounts for each.
	Recorded bool `json:"recorded,omitempty"`
}

// Write writes one line of a history file, stating the broker semantics and guarantees to check the
// history against. The line is an event named "contract", and may appear anywhere in the file.
func (d *Declaration) Write(w io.Writer) error {
	value, err := json.Marshal(d)
	if err == nil {
		_, err = w.Write(jsonl.AppendNemesis(nil, "contract", value, jsonl.Time{}))
	}
	return err
}
