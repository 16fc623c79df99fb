package kafkacase

// offsetMap translates between the offsets of one partition on Apache Kafka, in which the cases are written, and
// those on the server. They differ if the server uses another number of control records for a transaction.
type offsetMap struct {
	// gaps is set if the server may choose the offset of a new batch, as long as that follows the earlier ones.
	gaps bool
	// anchors holds the offsets that the server has chosen, in rising order, and end the offset after the last write.
	anchors []offsetPair
	end     offsetPair
}

type offsetPair struct{ kafka, server int64 }

// offsetsOf returns the map of a partition. The identity stands in for that of a partition that was not created.
func (s *Session) offsetsOf(p partition) *offsetMap {
	if m := s.offsetMaps[p]; m != nil {
		return m
	}
	return &offsetMap{}
}

// appended notes the base offset that the server has given a new batch.
func (m *offsetMap) appended(base, records int64) {
	if m.gaps && base >= m.end.server {
		m.end.server = base
		m.anchors = append(m.anchors, m.end)
	}
	m.end = offsetPair{m.end.kafka + records, m.end.server + records}
}

// ended notes the server's high watermark after a transaction, for which Kafka writes one marker.
func (m *offsetMap) ended(highWatermark int64) {
	m.end.kafka++
	m.appended(highWatermark, 0)
}

// toServer translates an offset of a request. It keeps the values that are far out of range.
func (m *offsetMap) toServer(offset int64) int64 {
	translated := offset
	for _, a := range m.anchors {
		if a.kafka <= offset && offset <= m.end.kafka+1 {
			translated = a.server + offset - a.kafka
		}
	}
	return translated
}

// toKafka translates an offset of a reply. An offset in a gap stands for the one after the gap.
func (m *offsetMap) toKafka(offset int64) int64 {
	translated := offset
	for _, a := range m.anchors {
		if offset < a.server {
			return min(translated, a.kafka)
		}
		translated = a.kafka + offset - a.server
	}
	return translated
}
