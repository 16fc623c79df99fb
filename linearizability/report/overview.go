package report

// overviewBuckets is the number of buckets in the page's histogram of operations over time.
const overviewBuckets = 256

// overview is a histogram of all operations by the time of their call. Its buckets
// double in width as the run turns out to be longer.
type overview struct {
	Width int64 `json:"width"`
	// Buckets count all operations, those of unknown outcome, and purges.
	Buckets [][3]int `json:"buckets"`
}

func (v *overview) add(o *Operation) {
	at := max(o.Start, 0)
	for v.Width = max(v.Width, 1); at/v.Width >= overviewBuckets; v.Width *= 2 {
		merged := make([][3]int, (len(v.Buckets)+1)/2)
		for i, b := range v.Buckets {
			for k, n := range b {
				merged[i/2][k] += n
			}
		}
		v.Buckets = merged
	}
	for int64(len(v.Buckets)) <= at/v.Width {
		v.Buckets = append(v.Buckets, [3]int{})
	}
	b := &v.Buckets[at/v.Width]
	b[0]++
	if o.Outcome == "info" || o.Outcome == "open" {
		b[1]++
	}
	if o.mayPurge() {
		b[2]++
	}
}

// mayPurge reports whether the operation is a purge that took effect or may have.
func (o *Operation) mayPurge() bool {
	return (o.Name == "purge" || o.Purges) && o.Outcome != "fail" && o.Outcome != "error"
}
