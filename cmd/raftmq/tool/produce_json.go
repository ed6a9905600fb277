package tool

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"raftmq/cmd/raftmq/setting"
	"raftmq/commitlog/record"
)

// jsonFields are the fields of a line that make the message.
var jsonFields = []string{"body", "bodyBase64", "tag", "keys", "properties", "propertiesBase64", "flag", "queue"}

// storedFields say where and how a message was stored. A new message gets its own.
var storedFields = []string{"topic", "broker", "offset", "id", "born", "bornHost", "stored", "reconsumeTimes",
	"compression", "problem", "state"}

// jsonMessage is what a line of JSON says.
type jsonMessage struct {
	body       string
	properties map[string]string
	flag       int32
	queue      int32 // -1 if the line names none
}

// jsonObject is an object whose values are not decoded yet.
type jsonObject map[string]json.RawMessage

// parseObject is stricter than json.Unmarshal, which keeps only the last value of a name.
func parseObject(text []byte) (jsonObject, error) {
	d := json.NewDecoder(bytes.NewReader(text))
	if open, err := d.Token(); err != nil || open != json.Delim('{') {
		return nil, errors.New("it does not begin with {")
	}
	o := jsonObject{}
	for d.More() {
		key, err := d.Token()
		var value json.RawMessage
		if err == nil {
			err = d.Decode(&value)
		}
		if err != nil {
			return nil, err
		}
		name, _ := key.(string)
		if o[name] != nil {
			return nil, fmt.Errorf("it has %q twice", name)
		}
		o[name] = value
	}
	if _, err := d.Token(); err != nil {
		return nil, errors.New("it does not end with }")
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return nil, errors.New("more follows its }")
	}
	return o, nil
}

func badValue(name string, value []byte, allowed string) error {
	return fmt.Errorf("%s is %s; allowed: %s", name, excerpt(string(value)), allowed)
}

func excerpt(text string) string { return beginning(strings.ToValidUTF8(text, "?")) }

// decode reads a field, if the object has it and it is not null.
func (o jsonObject) decode(name string, into any, allowed string) error {
	if value := o[name]; value != nil && json.Unmarshal(value, into) != nil {
		return badValue(name, value, allowed)
	}
	return nil
}

// loneSurrogate returns an escape of JSON that is half of a UTF-16 pair, which a decoder would replace in silence.
func loneSurrogate(text string) string {
	const size = len(`\ud800`)
	unit := func(text string) rune {
		if len(text) < size || !strings.HasPrefix(text, `\u`) {
			return 0
		}
		n, _ := strconv.ParseUint(text[2:size], 16, 16) // 0 if it is no number
		return rune(n)
	}
	for i := 0; i < len(text); i++ {
		switch r := unit(text[i:]); {
		case text[i] != '\\':
		case !utf16.IsSurrogate(r):
			i++
		case utf16.DecodeRune(r, unit(text[i+size:])) == utf8.RuneError:
			return text[i : i+size]
		default:
			i += 2*size - 1
		}
	}
	return ""
}

// parseJSONLine reads what "consume --json" and "dlq export" write, or a part of it.
func parseJSONLine(text string) (m jsonMessage, err error) {
	if !utf8.ValidString(text) {
		return m, errors.New("it is not UTF-8: convert the file, or give the body's bytes in bodyBase64")
	}
	if strings.HasPrefix(text, "[") {
		return m, errors.New("it begins a list; allowed: one JSON object per line, as jq -c '.[]' writes them")
	}
	if half := loneSurrogate(text); half != "" {
		return m, fmt.Errorf("%s is half a character; allowed: whole characters, or the bytes in bodyBase64", half)
	}
	o, err := parseObject([]byte(text))
	if err != nil {
		return m, fmt.Errorf("%s: %w; allowed: one JSON object per line, as jq -c writes them", excerpt(text), err)
	}
	for _, name := range slices.Sorted(maps.Keys(o)) {
		if name == "truncated" && string(o[name]) != "false" {
			return m, badValue(name, o[name], "only messages with their whole body")
		}
		if name != "truncated" && !slices.Contains(jsonFields, name) && !slices.Contains(storedFields, name) {
			hint := ""
			if meant := setting.Nearest(name, jsonFields); meant != "" {
				hint = " (did you mean " + meant + "?)"
			}
			return m, fmt.Errorf("there is no field %.60q%s; allowed: %s", name, hint, strings.Join(jsonFields, ", "))
		}
	}
	m.queue = -1
	if err := errors.Join(o.decode("flag", &m.flag, "a whole number of 32 bits"),
		o.decode("queue", &m.queue, "the number of a queue")); err != nil {
		return m, err
	}
	if m.queue < -1 {
		return m, badValue("queue", o["queue"], "the number of a queue")
	}
	if m.body, err = o.body(); err != nil {
		return m, err
	}
	m.properties, err = o.properties()
	return m, err
}

func (o jsonObject) bytes(name string) (string, error) {
	const allowed = "a text in base64"
	var text string
	if err := o.decode(name, &text, allowed); err != nil {
		return "", err
	}
	decoded, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(text, "=\r\n"))
	if err != nil {
		return "", badValue(name, o[name], allowed)
	}
	return string(decoded), nil
}

// inJSON is what remains of bytes in a JSON text: U+FFFD stands for each byte that is not UTF-8.
func inJSON(raw string) string { return string([]rune(raw)) }

func (o jsonObject) body() (string, error) {
	var text string
	if err := o.decode("body", &text, "a text in quotes; jq makes one with .body |= tojson"); err != nil {
		return "", err
	}
	switch raw, err := o.bytes("bodyBase64"); {
	case err != nil:
		return "", err
	case raw != "" && text != "" && inJSON(raw) != text:
		return "", badValue("body", o["body"], "the same as bodyBase64; delete the one that is not meant")
	case raw != "":
		return raw, nil
	case text == "":
		return "", errors.New("the message has no body; allowed: body or bodyBase64, with at least one byte")
	}
	return text, nil
}

func (o jsonObject) properties() (map[string]string, error) {
	properties := map[string]string{}
	if text := o["properties"]; text != nil && string(text) != "null" {
		values, err := parseObject(text)
		if err != nil {
			return nil, badValue("properties", text, "an object of names and texts, but "+err.Error())
		}
		for _, name := range slices.Sorted(maps.Keys(values)) {
			var value string
			if json.Unmarshal(values[name], &value) != nil || name == "" ||
				strings.ContainsAny(name, "\x01\x02") || strings.Contains(value, "\x02") {
				return nil, badValue("property "+strconv.Quote(excerpt(name)), values[name],
					"a name and a text in quotes, without the separators \\x01 and \\x02")
			}
			properties[name] = value
		}
	}
	for _, f := range [][2]string{{"tag", record.PropertyTags}, {"keys", record.PropertyKeys}} {
		const allowed = "a text in quotes, without the separator \\x02"
		field, name, value := f[0], f[1], ""
		switch err := o.decode(field, &value, allowed); {
		case err != nil:
			return nil, err
		case strings.Contains(value, "\x02"):
			return nil, badValue(field, o[field], allowed)
		case value != "" && properties[name] != "" && properties[name] != value:
			return nil, badValue(field, o[field], "the same as the property "+name+"; delete the one that is not meant")
		case value != "":
			properties[name] = value
		}
	}
	return properties, o.restoreBytes(properties)
}

// restoreBytes replaces the properties that are not UTF-8, unless they were edited or deleted.
func (o jsonObject) restoreBytes(properties map[string]string) error {
	raw, err := o.bytes("propertiesBase64")
	shown := maps.Clone(properties)
	record.RangeProperties([]byte(raw), func(name, value []byte) bool {
		if has, ok := shown[inJSON(string(name))]; ok && has == inJSON(string(value)) {
			delete(properties, inJSON(string(name)))
			properties[string(name)] = string(value)
		}
		return true
	})
	return err
}

// wire returns the properties that the new message gets, and the names of the journey's properties that it had. flags
// are those of the command line, which take precedence.
func (m *jsonMessage) wire(flags []byte, keepID bool) (text []byte, leftOut []string) {
	for _, name := range slices.Sorted(maps.Keys(m.properties)) {
		switch _, given := record.Property(flags, name); {
		case given, name == record.PropertyCluster, name == record.PropertyWait:
		case name == record.PropertyUniqKey && !keepID:
		case slices.Contains(record.JourneyProperties, name):
			leftOut = append(leftOut, name)
		default:
			text = record.AppendProperty(text, name, m.properties[name])
		}
	}
	return record.AppendPropertiesWithout(text, flags), leftOut
}
