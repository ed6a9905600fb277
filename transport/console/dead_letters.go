package console

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"strings"

	"raftmq/commitlog/suggest"
	"raftmq/fsm/command"
	"raftmq/transport/adminclient"
	"raftmq/transport/api"
)

var deadLetterRoutes = []route{
	view("/v1/dead-letters", "listDeadLetterQueues", overview, (*Console).deadLetterQueues,
		"List the consumer groups that have dead letters"),
	view("/v1/dead-letters/{group}", "countDeadLetters", overview, (*Console).deadLetters,
		"Count the dead letters of a consumer group"),
	post("/v1/dead-letters/{group}/resend", "resendDeadLetters", operate, (*Console).resend,
		"Redeliver dead letters, each only once"),
	post("/v1/dead-letters/{group}/discard", "discardDeadLetters", operate, (*Console).discard,
		"Discard dead letters"),
	get("/v1/dead-letters/{group}/export", "exportDeadLetters", operate, (*Console).exportDeadLetters,
		"Download up to 32 MiB of dead letters, with one JSON object per line"),
}

const (
	// maxResend is how many dead letters one request resends or discards, so that it ends within answerTime.
	maxResend = 10_000
	// maxExport bounds the answer of an export, in bytes.
	maxExport = 32 << 20
)

func (c *Console) deadLetterQueues(
	ctx context.Context, _ *request, q listQuery,
) (page[adminclient.DeadLetters], error) {
	found, more, err := c.admin.DeadLetters().List(ctx, q.request())
	return pageOf(found, more, func(d adminclient.DeadLetters) string { return d.Group }), err
}

func (c *Console) deadLetters(ctx context.Context, r *request, _ none) (adminclient.DeadLetters, error) {
	return c.admin.DeadLetters().Count(ctx, r.group())
}

type settleBody struct {
	Limit   json.Number   `json:"limit,omitempty" doc:"Takes the oldest 1 to 10,000. It excludes offsets."`
	Broker  string        `json:"broker,omitempty" doc:"The broker group of the offsets."`
	Offsets []json.Number `json:"offsets,omitempty" doc:"Up to 1,000 offsets in the dead letter queue."`
}

type resentCount struct {
	Resent int64 `json:"resent"`
}

func (c *Console) resend(ctx context.Context, r *request, body settleBody) (resentCount, error) {
	n, err := c.settle(ctx, r, body, false)
	return resentCount{n}, err
}

type discardedCount struct {
	Discarded int64 `json:"discarded"`
}

func (c *Console) discard(ctx context.Context, r *request, body settleBody) (discardedCount, error) {
	n, err := c.settle(ctx, r, body, true)
	return discardedCount{n}, err
}

// settle resends or discards the oldest dead letters, or chosen ones.
func (c *Console) settle(ctx context.Context, r *request, body settleBody, discard bool) (n int64, err error) {
	group := r.group()
	selection := chosenLetters(r, body.Broker, body.Offsets)
	limit := int64(len(body.Offsets))
	if limit == 0 {
		limit = r.within("limit", body.Limit.String(), 1, maxResend)
	} else if body.Limit != "" {
		r.wrong("limit and offsets exclude each other")
	}
	if err := r.check(); err != nil {
		return 0, err
	}
	if _, _, err := c.admin.DeadLetters().Queues(ctx,
		group); err != nil { // Resend takes an unknown group for one without any
		return 0, err
	}
	if selection.All() && !discard { // this works at every feature level
		n, err = c.admin.DeadLetters().Resend(ctx, group, limit, adminclient.Pace{})
		auditOperation(c, r, err, api.ResendDeadLetters, api.ResendRequest{Group: group, Max: int(limit)})
	} else {
		var chosen *adminclient.Chosen
		if chosen, err = c.admin.DeadLetters().Choose(ctx, group, &selection, limit, nil); err == nil {
			n, err = c.admin.DeadLetters().Settle(ctx, chosen, discard, adminclient.Pace{})
		}
		c.audit(r, err, api.SettleDeadLetters.Code, "group=%s discard=%t limit=%d offsets=%.300s", group,
			discard, limit, fmt.Sprint(body.Offsets))
	}
	if err != nil {
		return n, fmt.Errorf("after %d dead letters: %w", n, err)
	}
	return n, nil
}

// chosenLetters checks the offsets of dead letters in a broker group. Without both it selects all dead letters.
func chosenLetters[T ~string](r *request, broker string, offsets []T) adminclient.Selection {
	s := adminclient.Selection{Broker: broker}
	if (broker == "") != (len(offsets) == 0) || len(offsets) > maxPage {
		r.wrong("broker needs 1 to %d offsets, and offsets need a broker", maxPage)
		return s
	}
	for _, text := range offsets {
		at := r.within("offsets", string(text), 0, math.MaxInt64-1)
		s.Offsets = s.Offsets.With(command.Stretches{{From: at, To: at + 1}})
	}
	return s
}

type exportQuery struct {
	Broker  string `query:"broker" doc:"The broker group of the offsets."`
	Offsets string `query:"offsets" doc:"Exports only these offsets, with commas between them."`
}

// exportDeadLetters answers with the lines of "raftmq dlq export".
func (c *Console) exportDeadLetters(ctx context.Context, r *request, q exportQuery) (download, error) {
	offsets := strings.FieldsFunc(q.Offsets, func(c rune) bool { return c == ',' })
	group := r.group()
	search := adminclient.LetterSearch{States: []string{adminclient.LetterWaiting, adminclient.LetterResent}}
	search.Selection = chosenLetters(r, q.Broker, offsets)
	if err := r.check(); err != nil {
		return "", err
	}
	var lines strings.Builder
	out := json.NewEncoder(&lines)
	out.SetEscapeHTML(false)
	err := c.admin.DeadLetters().Read(ctx, group, &search, func(d adminclient.DeadLetter) error {
		if !r.reads(&d.Message) {
			return errUnreadable // a file that lacks some would pass for complete
		}
		if err := out.Encode(&d); err != nil || lines.Len() <= maxExport {
			return err
		}
		return refuse(http.StatusConflict, "the dead letters have more than %s: choose fewer, or run %s",
			api.FormatBytes(maxExport), suggest.Command("dlq export", group))
	})
	return download(lines.String()), err
}
