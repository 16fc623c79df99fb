package traffic

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// separator ends the name of a padded message. No name contains it.
const separator = "."

// send sends a request with its payloads padded, and removes the padding from the answer.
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

// unpad replaces each payload by its name. If any byte differs from what was sent, the name gets a remark,
// so that the checker reports an unexpected message.
func (t *Traffic) unpad(records []operation.Record) {
	for i, r := range records {
		name, _, _ := strings.Cut(string(r.Payload), separator)
		records[i].Payload = op.Payload(strings.Clone(name[:min(len(name), maxNameBytes)]))
		checksum := xxhash.Sum64String(string(r.Payload))
		if correct, ok := t.checksums.Load(records[i].Payload); ok && correct == checksum {
			continue
		}
		switch sent := t.pad(records[i].Payload); {
		case r.Payload == sent:
			t.checksums.Store(records[i].Payload, checksum)
		case r.Payload == records[i].Payload:
			records[i].Payload += " without its padding"
		default:
			same := 0
			for same < min(len(sent), len(r.Payload)) && sent[same] == r.Payload[same] {
				same++
			}
			records[i].Payload += op.Payload(fmt.Sprint(" changed from byte ", same))
		}
	}
}

// maxNameBytes exceeds the length of any name. It bounds what the history records of a corrupt payload.
const maxNameBytes = 64

// pad extends a name to Options.PayloadBytes with random text that depends only on the name. The text has no
// repetitions, so a broker that compresses its files stores about as many bytes as it gets. It is base64,
// because an adapter program gets it in JSON.
func (t *Traffic) pad(name op.Payload) op.Payload {
	size := t.options.PayloadBytes
	if size <= len(name) {
		return name
	}
	random, noise := rand.NewPCG(xxhash.Sum64String(string(name)), 0), make([]byte, 0, size)
	for base64.RawURLEncoding.EncodedLen(len(noise)) < size {
		noise = binary.LittleEndian.AppendUint64(noise, random.Uint64())
	}
	return op.Payload(base64.RawURLEncoding.AppendEncode([]byte(name+separator), noise)[:size])
}
