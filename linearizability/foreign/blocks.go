package foreign

const blockLen = 32

// blocks is a list that grows without moving its elements. Growing a slice of a
// million operations by append would cost more than parsing them.
type blocks[T any] struct {
	all []*[blockLen]T
	len int
}

// add appends a zero value to the list, and returns a pointer to it. The pointer stays valid,
// because the list grows by fixed-size arrays and never moves its elements.
func (b *blocks[T]) add() *T {
	if b.len%blockLen == 0 {
		b.all = append(b.all, new([blockLen]T))
	}
	b.len++
	return b.at(b.len - 1)
}

func (b *blocks[T]) at(i int) *T { return &b.all[i/blockLen][i%blockLen] }

func (b *blocks[T]) pointers() []*T {
	out := make([]*T, b.len)
	for i := range out {
		out[i] = b.at(i)
	}
	return out
}
