package form

// compactFields reads the next fields of a JSON object for as long as they are written as programs
// usually write them: without white space before the value or escapes in the name, and within the
// scanner's buffer. It leaves all other text to its caller. The items of the object are
// (*level)[from:].
//
// Nearly all bytes of a long history are in such fields, and this loop reads them nearly twice as fast.
func (r *Reader) compactFields(level *[]Value, from int) error {
	for {
		text, at := r.text, r.at
		if len(*level) > from {
			if at == len(text) || text[at] != ',' {
				return nil
			}
			at++
		}
		nameEnd := plainStringEnd(text, at)
		if nameEnd == noEnd || nameEnd == len(text) || text[nameEnd] != ':' {
			return nil
		}
		column := r.textStart - r.lineStart + 1 // of text[0]
		*level = append(*level, Value{}, Value{})
		field := (*level)[len(*level)-2:]
		name, value := &field[0], &field[1]
		name.Kind, name.Text, name.Line, name.Column = String, text[at+1:nameEnd-1], r.line, column+at

		at = nameEnd + 1
		end := plainStringEnd(text, at)
		if end != noEnd {
			value.Kind, value.Text = String, text[at+1:end-1]
		} else if end = naturalEnd(text, at); end != noEnd {
			value.Kind, value.Text = Number, text[at:end]
		}
		if end != noEnd && r.values < MaxValues && r.depth < maxDepth {
			value.Line, value.Column, r.at = r.line, column+at, end
			r.values++
			continue
		}
		*value, r.at = Value{}, at
		if err := r.read(value); err != nil {
			return err
		}
	}
}

// noEnd is returned in place of the index after a token if the text has no such token.
const noEnd = -1

// plainStringEnd returns the index after the string without escapes that begins at text[at].
func plainStringEnd(text string, at int) int {
	if at >= len(text) || text[at] != '"' {
		return noEnd
	}
	stop := endsPlainText
	for at++; at < len(text) && !stop[text[at]]; {
		at++
	}
	if at == len(text) || text[at] != '"' {
		return noEnd
	}
	return at + 1
}

// naturalEnd returns the index after the digits without a leading zero that begin at text[at], if
// the end of a field follows them.
func naturalEnd(text string, at int) int {
	end := at
	for end < len(text) && text[end]-'0' <= 9 {
		end++
	}
	if end == at || end == len(text) || text[end] != ',' && text[end] != '}' || text[at] == '0' && end > at+1 {
		return noEnd
	}
	return end
}
