package api

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"raftmq/transport/remoting"
)

type greeting struct {
	Name string `json:"name"`
}

// greet does not say who may send it.
var greet = declare(Operation[greeting, Raw]{Code: 9999, Name: "GREET"})

func TestAnOperationWithoutSendersHasNoRule(t *testing.T) {
	if slices.ContainsFunc(Rules(), func(r Rule) bool { return r.Code == greet.Code }) {
		t.Error("the guard would get a rule, and so would not refuse the request")
	}
	if name := remoting.RequestCodeName(greet.Code); name != greet.Name {
		t.Errorf("its refusal would call it %s", name)
	}
}

func TestACodeMustBeFreeAndOurOwn(t *testing.T) {
	for _, code := range []int32{0, remoting.RequestSendMessage, remoting.RequestListing, Drain.Code} {
		t.Run(fmt.Sprint(code), func(t *testing.T) {
			defer func() {
				if recover() == nil {
					t.Error("the code was accepted")
				}
			}()
			declare(Operation[Empty, Empty]{Code: code, Name: "SECOND", For: Users})
		})
	}
}

func TestHandlerDecodesAndEncodes(t *testing.T) {
	h := greet.Handler(func(_ context.Context, g greeting) (Raw, error) { return Raw("\xff" + g.Name), nil })
	for body, want := range map[string]string{``: "\xff", `{"name":"n","later":1}`: "\xffn"} {
		var got Raw
		response, err := h.Serve(t.Context(), []byte(body))
		if err != nil || greet.DecodeResponse(response, &got) != nil || string(got) != want {
			t.Errorf("%q: %q, %v", body, got, err)
		}
	}
	if _, err := h.Serve(t.Context(), []byte(`{"name":1}`)); err == nil {
		t.Error("a body of another type has reached the handler")
	}
}

// No body makes a line of the audit log long.
func FuzzAudit(f *testing.F) {
	f.Add([]byte(`{"max":1,"use":["` + strings.Repeat("k", 5000) + `"]}`))
	f.Add([]byte(`{"topics":[` + strings.Repeat(`{"topicName":"T"},`, 500) + `{}]}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		for _, r := range Rules() {
			if text, _ := r.Audit(body); len(text) > 3*MaxAudited {
				t.Errorf("request %d: %d bytes: %s", r.Code, len(text), text)
			}
		}
	})
}
