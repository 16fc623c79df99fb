package traffic

import (
	"context"
	"slices"
	"strings"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// filler is the character with which payloads are padded to the configured size.
const filler = "."

// send sends a request with its payloads padded, and removes the padding from the answer. A
// payload whose padding has changed keeps it, so the checker reports an unexpected message.
func (c *client) send(ctx context.Context, o *operation.Op) (operation.Answer, error) {
	if c.options.PayloadBytes == 0 {
		return c.conn.Do(ctx, o)
	}
	padded := *o
	padded.Ask.Payloads = slices.Clone(o.Ask.Payloads)
	for i, p := range padded.Ask.Payloads {
		padded.Ask.Payloads[i] = c.pad(p)
	}
	answer, err := c.conn.Do(ctx, &padded)
	c.unpad(answer.Records)
	return answer, err
}

func (t *Traffic) unpad(records []operation.Record) {
	for i, r := range records {
		name := trimFiller(string(r.Payload))
		if len(r.Payload) == max(t.options.PayloadBytes, len(name)) {
			records[i].Payload = op.Payload(strings.Clone(name))
		} else if len(name) == len(r.Payload) {
			records[i].Payload += " without its padding"
		}
	}
}

var fillerBlock = strings.Repeat(filler, 256)

// trimFiller removes the filler from the end of a payload, in blocks as far as it can.
func trimFiller(payload string) string {
	for found := true; found; {
		payload, found = strings.CutSuffix(payload, fillerBlock)
	}
	return strings.TrimRight(payload, filler)
}

func (t *Traffic) pad(p op.Payload) op.Payload {
	return p + op.Payload(strings.Repeat(filler, max(t.options.PayloadBytes-len(p), 0)))
}
