package tool

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"
	"unicode/utf8"

	"raftmq/cmd/raftmq/result"

	"golang.org/x/text/encoding/simplifiedchinese"
)

// A message does not say what its body is, so these functions guess. They only decide how it is shown to people.

// asText returns a body as UTF-8 if it is text, and the name of its encoding if that is another one.
func asText(body string) (text, encoding string, ok bool) {
	controls := 0
	for _, b := range []byte(body) {
		if b < ' ' && !strings.ContainsRune("\t\n\f\r\x1b", rune(b)) {
			controls++
		}
	}
	switch {
	case utf8.ValidString(body):
		// Some texts separate fields with control characters. A protobuf that begins with a string may have none.
		ok = !strings.ContainsRune(body, 0) && controls*5 <= len(body) &&
			!((controls > 0 || strings.HasPrefix(body, "\n")) && isProtobuf(body))
		return body, "", ok
	case controls > 0 || !hasCommonChinese(body):
		return "", "", false
	}
	text, err := simplifiedchinese.GB18030.NewDecoder().String(body) // a superset of GBK
	return text, "GBK", err == nil && !strings.ContainsRune(text, utf8.RuneError)
}

// hasCommonChinese reports whether a third of the byte pairs are GBK's punctuation or common characters. Text in
// Latin-1 is often valid GBK too, but only of rare characters.
func hasCommonChinese(body string) bool {
	pairs, common := 0, 0
	for i := 0; i+1 < len(body); i++ {
		if body[i] >= utf8.RuneSelf {
			if pairs++; body[i] >= 0xA1 && body[i] <= 0xD7 && body[i+1] >= 0xA1 {
				common++
			}
			i++
		}
	}
	return common > 0 && common*3 >= pairs
}

// isProtobuf reports whether a body is a sequence of whole fields in the wire format of protocol buffers.
func isProtobuf(body string) bool {
	const varint, fixed64, sized, fixed32, largestUsualField = 0, 1, 2, 5, 1 << 11
	rest := []byte(body)
	for len(rest) > 0 {
		key, n := binary.Uvarint(rest)
		if n <= 0 || key>>3 == 0 || key>>3 > largestUsualField {
			return false
		}
		rest = rest[n:]
		size := uint64(0)
		switch key & 7 {
		case fixed64:
			size = 8
		case fixed32:
			size = 4
		case varint, sized:
			if size, n = binary.Uvarint(rest); n <= 0 {
				return false
			}
			if rest = rest[n:]; key&7 == varint {
				size = 0
			}
		default:
			return false
		}
		if size > uint64(len(rest)) {
			return false
		}
		rest = rest[size:]
	}
	return len(body) > 0
}

func binaryKind(body string) string {
	if isProtobuf(body) {
		return "binary, perhaps protobuf"
	}
	return "binary"
}

// bodyText shows a body as what it is.
func bodyText(body string) (kind, text string) {
	text, encoding, ok := asText(body)
	if !ok {
		return binaryKind(body), hex.Dump([]byte(body))
	}
	kind = "text"
	if trimmed := strings.TrimSpace(text); strings.HasPrefix(trimmed, "{") || strings.HasPrefix(trimmed, "[") {
		var b bytes.Buffer
		if json.Indent(&b, []byte(text), "", "  ") == nil {
			kind, text = "JSON", b.String()
		}
	}
	if encoding != "" {
		kind += " in " + encoding
	}
	return kind, result.Printable(text, true)
}

// beginning is so much of a body as fits a table.
func beginning(body string) string {
	const columns = 60
	text, _, ok := asText(body)
	if !ok {
		return fmt.Sprintf("(%s, %s)", binaryKind(body), result.Counted(len(body), "byte"))
	}
	return result.Printable(result.Shorten(strings.Join(strings.Fields(text), " "), columns), false)
}

// onTerminal is a whole body as a terminal may show it.
func onTerminal(body string) string {
	if text, _, ok := asText(body); ok {
		body = text
	}
	return result.Printable(body, true)
}
