package result

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"text/tabwriter"
)

func aligned(text string) string {
	var out strings.Builder
	w := Table(&out)
	fmt.Fprint(w, text)
	_ = w.Flush()
	return out.String()
}

func TestTableAlignsByWidth(t *testing.T) {
	got := aligned("TAG\tKEY\n订单已付\ta\nｶﾅ\tb\ne\u0301\tc\n🙂\td\n")
	if want := "TAG       KEY\n订单已付  a\nｶﾅ        b\ne\u0301         c\n🙂        d\n"; got != want {
		t.Errorf("\n%s\nwant\n%s", got, want)
	}
	if got := Shorten("a订单已付", 4); got != "a订…" {
		t.Error(got)
	}
}

// Scripts may cut the tables of earlier versions by position.
func TestTableOfASCIIIsTabwriters(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	for range 2000 {
		var text, want strings.Builder
		for range random.IntN(60) {
			text.WriteByte("abcde \t\t\t\n"[random.IntN(10)])
		}
		text.WriteByte('\n')
		w := tabwriter.NewWriter(&want, 0, 0, columnGap, ' ', 0)
		fmt.Fprint(w, text.String())
		if _ = w.Flush(); aligned(text.String()) != want.String() {
			t.Fatalf("%q: %q, want %q", text.String(), aligned(text.String()), want.String())
		}
	}
}
