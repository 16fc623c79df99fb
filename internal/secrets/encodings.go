package secrets

import (
	"encoding/base64"
	"encoding/hex"
	"html"
	"net/url"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// minEncoded is the length below which an encoded text may occur by chance.
const minEncoded = 6

// encodings returns the other forms in which a program may print a text.
func encodings(text string) (forms []string) {
	unquoted := func(quoted string) string { return quoted[1 : len(quoted)-1] }
	forms = []string{
		url.QueryEscape(text), strings.ReplaceAll(url.QueryEscape(text), "+", "%20"), url.PathEscape(text), html.EscapeString(text),
		unquoted(strconv.Quote(text)), unquoted(strconv.QuoteToASCII(text)),
		strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(text), strings.ReplaceAll(text, `'`, `'"'"'`), strings.ReplaceAll(text, `'`, `'\''`),
		hex.EncodeToString([]byte(text)), strings.ToUpper(hex.EncodeToString([]byte(text))),
	}
	// Within a longer text, such as HTTP's "user:password", base64 has three forms. Their first and last characters
	// also depend on the neighbouring bytes.
	for before := range 3 {
		for _, alphabet := range []*base64.Encoding{base64.RawStdEncoding, base64.RawURLEncoding} {
			encoded := alphabet.EncodeToString(append(make([]byte, before), text...))
			forms = append(forms, encoded[(8*before+5)/6:8*(before+len(text))/6])
		}
	}
	return forms
}

// decodedBase64 returns the text that a value encodes, or "" if it encodes none.
func decodedBase64(value string) string {
	decoded, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(value, "="))
	text := strings.TrimSpace(string(decoded))
	if err != nil || len(text) < minEncoded || !utf8.ValidString(text) || strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return ""
	}
	return text
}
