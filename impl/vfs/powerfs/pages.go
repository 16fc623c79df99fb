package powerfs

import (
	"bytes"
	"math/big"
	"math/bits"
	"slices"

	"purgelab/impl/vfs/crashfs"
)

// pages is a set of a file's pages. Its methods return changed copies, so that a Snapshot can share it.
type pages struct{ set big.Int }

// pagesOf returns the pages of a file that are not all zeros.
func pagesOf(file crashfs.Contents) (p pages) {
	for offset, data := range file.Data() {
		for own := range slices.Chunk(data, page) {
			if bytes.Count(own, []byte{0}) < len(own) {
				p.set.SetBit(&p.set, int(offset/page), 1)
			}
			offset += page
		}
	}
	return p
}

// with adds the pages that hold a part of the bytes [from, to).
func (p pages) with(from, to int64) (q pages) {
	q.set.Or(&p.set, pageMask(from/page, roundUp(to)/page))
	return q
}

// without removes the pages that lie within the bytes [from, to).
func (p pages) without(from, to int64) (q pages) {
	q.set.AndNot(&p.set, pageMask(roundUp(from)/page, min(to/page, int64(p.set.BitLen()))))
	return q
}

func (p pages) plus(other pages) (q pages) {
	q.set.Or(&p.set, &other.set)
	return q
}

func (p pages) minus(other pages) (q pages) {
	q.set.AndNot(&p.set, &other.set)
	return q
}

// holds reports whether the byte at an offset lies in one of the pages.
func (p pages) holds(offset int64) bool { return p.set.Bit(int(offset/page)) == 1 }

func (p pages) count() (n int) {
	for _, word := range p.set.Bits() {
		n += bits.OnesCount(uint(word))
	}
	return n
}

func pageMask(first, end int64) *big.Int {
	one, mask := big.NewInt(1), new(big.Int)
	if first >= end {
		return mask
	}
	mask.Sub(mask.Lsh(one, uint(end-first)), one)
	return mask.Lsh(mask, uint(first))
}

// roundUp returns the first boundary of a page at or after an offset.
func roundUp(offset int64) int64 { return (offset + page - 1) / page * page }

// roundDown returns the last boundary of a page at or before an offset.
func roundDown(offset int64) int64 { return offset - offset%page }
