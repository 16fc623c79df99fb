package fields

import (
	"strings"

	"github.com/cespare/xxhash/v2"

	"purgelab/linearizability/internal/form"
)

// Pool allocates values from blocks. A history has millions of small values that live as
// long as it does, and blocks save most of the time and memory that they would cost singly.
type Pool[T any] struct {
	free []T
	size int // of the latest block
}

// A Pool allocates memory in blocks that double in size. These are the initial and the maximum
// block size, in elements.
const (
	firstBlock = 8
	maxBlock   = 1024
)

// Take returns n zero values. The result is never nil.
func (p *Pool[T]) Take(n int) []T {
	if p.free == nil || n > len(p.free) {
		p.size = min(max(2*p.size, firstBlock), maxBlock)
		p.free = make([]T, max(p.size, n))
	}
	out := p.free[:n:n]
	p.free = p.free[n:]
	return out
}

// New returns a pointer to a copy of v.
func (p *Pool[T]) New(v T) *T {
	out := &p.Take(1)[0]
	*out = v
	return out
}

// Fill points *to at a new zero value, and returns that pointer.
func (p *Pool[T]) Fill(to **T) *T {
	*to = &p.Take(1)[0]
	return *to
}

// texts copies strings into blocks, so that they do not keep the input buffer alive. It
// reuses a recent copy, because a payload is usually read soon after it is appended.
type texts struct {
	recent []string // by hash
	block  strings.Builder
	cloned int
}

const (
	recentTexts = 1 << 12
	textBlock   = 16 << 10 // bytes
	// fewTexts are copied singly, because the table and a block would cost a short history more than they save.
	fewTexts = 256
)

func (t *texts) of(s string) string {
	if t.cloned < fewTexts {
		t.cloned++
		return strings.Clone(s)
	}
	if t.recent == nil {
		t.recent = make([]string, recentTexts)
	}
	known := &t.recent[xxhash.Sum64String(s)%recentTexts]
	if *known == s {
		return *known
	}
	if t.block.Len()+len(s) > t.block.Cap() {
		t.block = strings.Builder{}
		t.block.Grow(max(textBlock, len(s)))
	}
	from := t.block.Len()
	t.block.WriteString(s)
	*known = t.block.String()[from:]
	return *known
}

// shared decodes the string v into *to. It interns the string, so that recurring strings share memory.
func shared[T ~string](d *Decoder, v *form.Value, to *T) error {
	if v.Kind != form.String && v.Kind != form.Number {
		return Text(v, to)
	}
	*to = T(d.texts.of(v.Text))
	return nil
}
