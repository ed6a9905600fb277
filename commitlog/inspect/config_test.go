package inspect

import (
	"errors"
	"testing"
)

func TestStandardJSONNamesThePlaceOfAnError(t *testing.T) {
	for text, want := range map[string]int64{"": 0, " ": 1, `{1:2`: 4, `{1:2]`: 4, `{"a":tru`: 8, `{}x`: 2} {
		_, err := StandardJSON([]byte(text))
		if bad, ok := errors.AsType[*DialectError](err); !ok || bad.Offset != want {
			t.Errorf("%q: %v, want byte %d", text, err, want)
		}
	}
}
