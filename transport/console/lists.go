package console

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"raftmq/transport/api"
)

// maxPage is the largest limit of a limitQuery.
const maxPage = 1000

type limitQuery struct {
	Limit int `query:"limit" default:"50" min:"1" max:"1000" doc:"The largest number of items to return."`
}

type pageQuery struct {
	After string `query:"after" doc:"The field next of the previous page."`
	limitQuery
}

// listQuery asks for a page of a list of names.
type listQuery struct {
	pageQuery
	Match string `query:"match" doc:"Keeps only the names that contain this text, in upper or lower case."`
	All   bool   `query:"all" doc:"Includes what the broker or a client library has made for itself."`
}

func (q listQuery) request() api.ListRequest {
	return api.ListRequest{After: q.After, Limit: q.Limit, Match: q.Match, All: q.All}
}

// sortedQuery asks for a page of a list that has orders.
type sortedQuery struct {
	listQuery
	Sort string `query:"sort" doc:"Sorts by this figure, the largest first, and ends the list after 5,000 items."`
}

// sorted checks the order of a query. In a sorted list "after" counts the entries to skip, and the request asks for
// those too.
func sorted[T any](r *request, q sortedQuery, orders map[string]func(*T) float64) (list api.ListRequest, skip int) {
	list = q.request()
	if q.Sort == "" {
		return list, 0
	}
	if orders[q.Sort] == nil {
		r.wrong("sort %q: allowed: %s", q.Sort, strings.Join(slices.Sorted(maps.Keys(orders)), ", "))
	}
	skip = int(r.within("after", cmp.Or(q.After, "0"), 0, api.MaxListPage-1))
	list.Sort = q.Sort
	list.After = ""
	list.Limit = min(skip+list.Limit, api.MaxListPage)
	return list, skip
}

// matches reports whether one of some texts contains the match of a list, in any case.
func matches(list api.ListRequest, texts ...string) bool {
	return slices.ContainsFunc(texts, func(text string) bool {
		return strings.Contains(strings.ToLower(text), strings.ToLower(list.Match))
	})
}

// page is a part of a list. Next, if there is more, is the parameter "after" of the request for it.
type page[T any] struct {
	Items []T    `json:"items"`
	Next  string `json:"next,omitempty"`
}

func pageOf[T any](items []T, more bool, cursor func(T) string) page[T] {
	p := page[T]{Items: append([]T{}, items...)} // not nil, which is no list in JSON
	if more && len(items) > 0 {
		p.Next = cursor(items[len(items)-1])
	}
	return p
}

// pageFrom is the page of a list that begins at a position. Its cursor is the next position.
func pageFrom[T any](items []T, skip int, more bool) page[T] {
	return pageOf(items[min(skip, len(items)):], more, func(T) string { return fmt.Sprint(len(items)) })
}
