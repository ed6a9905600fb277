package plainacl

import (
	"strings"
	"testing"
)

const head = "accounts:\n- accessKey: shop-app\n  secretKey: 87654321\n"

var files = []struct {
	name, text string
	says       []string // parts of the notes, or of the error
	fails      bool
}{
	{"plain", head + "  topicPerms: [a=PUB]\n  admin:\ndataVersion: [{counter: 1}]\n", nil, false},
	{"Windows", "\ufeff" + strings.ReplaceAll(head, "\n", "\r\n") + "---\r\n", nil, false},
	{"comments in GBK", "# \xc8\xab\xbe\xd6\xb0\xd7\xc3\xfb\xb5\xa5\n" + head + "  admin: no # \xc2\x85x\n",
		nil, false},
	{"a value in GBK", head + "  topicPerms: [\xb6\xa9\xb5\xa5=PUB]\n",
		[]string{"f:4: the value is not in UTF-8"}, true},
	{"addresses", "globalWhiteRemoteAddresses:\n- 10.1.*.*\n" + head +
		"  whiteRemoteAddress:\n  - 10.0.0.1\n  - 10.0.0.2",
		[]string{"f:2: not taken over: everybody at 10.1.*.*",
			"f:7: not taken over: shop-app needed no signature from 10.0.0.1, 10.0.0.2"}, false},
	{"unknown permissions", head + "  defaultGroupPerm: ANY\n  topicPerms: [a=sub]\n",
		[]string{"defaultGroupPerm: ANY is taken as DENY", "a=sub is taken as DENY"}, false},
	{"a pattern", head + "  groupPerms: ['eu_*=SUB']\n",
		[]string{"eu_*=SUB has no effect", "raftmq acl set shop-app --group 'eu_*' --allow sub"}, false},
	{"an administrator with a list", head + "  admin: true\n  topicPerms: [a=DENY]\n", []string{"is held to"}, false},
	{"an account twice", head + head[10:], []string{"f:4: not taken over: shop-app is in line 2"}, false},
	{"an octal secret", strings.Replace(head, "87654321", "01234567", 1), []string{"f:3: shop-app: the secret"}, false},
	{"an anchor", "accounts:\n- &a {accessKey: one, secretKey: 87654321}\n- {<<: *a, accessKey: two}\n", nil, false},
	{"every problem", head + "  groupPerm: [g=DENY]\n" +
		"- accessKey: b\n  secretKey: short\n  topicPerms: [a]\n  admin: ja",
		[]string{`f:4: unknown key "groupPerm"`, "f:5: secretKey of b", `f:7: entry "a"`, `f:8: admin: "ja"`}, true},
	{"a key twice", head + "  topicPerms: [a=DENY]\n  topicPerms: [b=PUB]\n", []string{"already defined"}, true},
	{"a blank is missing", head + "- {accessKey: b, secretKey:87654321}\n", []string{`unknown key "secretKey"`}, true},
	{"two documents", head + "---\n" + head, []string{"more than one"}, true},
	{"empty", "# nothing\n", []string{"has no accounts"}, true},
}

func TestParse(t *testing.T) {
	for _, test := range files {
		file, err := Parse("f", []byte(test.text))
		said := strings.Join(file.Notes, "\n")
		if err != nil {
			said = err.Error()
		}
		if (err != nil) != test.fails || (said == "") != (test.says == nil) || strings.Contains(said, "87654321") {
			t.Errorf("%s: error %v, notes %q", test.name, err, file.Notes)
		}
		for _, part := range test.says {
			if !strings.Contains(said, part) {
				t.Errorf("%s: %q lacks %q", test.name, said, part)
			}
		}
	}
}

// FuzzParse: whatever is accepted can be translated.
func FuzzParse(f *testing.F) {
	for _, test := range files {
		f.Add([]byte(test.text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		file, err := Parse("f", text)
		if err != nil {
			return
		}
		for _, a := range file.Accounts {
			if _, err := a.Translate(nil); err != nil {
				t.Errorf("%+v: %v", a, err)
			}
		}
	})
}
