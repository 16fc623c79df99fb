package kafkacase

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOffsetsFollowTheServersControlRecords(t *testing.T) {
	for before := range int64(3) {
		for after := range int64(3) {
			m, end := &offsetMap{gaps: true}, int64(0)
			for kafka := int64(0); kafka < 9; kafka += 3 { // two records and a marker
				base := end + before
				m.appended(base, 2)
				for i := range int64(3) {
					require.Equal(t, []int64{base + i, kafka + i}, []int64{m.toServer(kafka + i), m.toKafka(base + i)})
				}
				end = base + 2 + after
				m.ended(end)
				require.Equal(t, kafka+3, m.toKafka(end))
			}
			require.Equal(t, []int64{-1, -1, math.MaxInt64}, []int64{m.toKafka(-1), m.toServer(-1), m.toServer(math.MaxInt64)})
		}
	}
}

func TestWrongOffsetsStayWrong(t *testing.T) {
	plain, transactional := &offsetMap{}, &offsetMap{gaps: true}
	plain.appended(1, 2)
	require.EqualValues(t, 1, plain.toKafka(1), "a gap without a transaction")
	transactional.appended(1, 2)
	transactional.appended(2, 1)
	require.EqualValues(t, 1, transactional.toKafka(2), "a reused offset")
}
