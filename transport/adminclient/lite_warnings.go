package adminclient

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"raftmq/fsm/settings"
	"raftmq/transport/api"
)

func (s plannedShare) becomesLite() bool {
	return s.was.MessageType != settings.Lite && s.becomes.MessageType == settings.Lite
}

func (s plannedShare) endsLite() bool {
	return s.was.MessageType == settings.Lite && s.becomes.MessageType != settings.Lite
}

// liteNotes says which settings of lite topics do not have the effect that a user may expect.
func (p *Plan) liteNotes(ctx context.Context) (notes []string) {
	isParent := map[string]bool{}
	for name := range p.have.topics {
		t, _, _ := p.have.topic(name)
		isParent[name] = t.MessageType == settings.Lite
	}
	for _, t := range p.topics {
		if len(t.shares) == 0 {
			continue
		}
		s := t.shares[0]
		isParent[t.name] = s.becomes.MessageType == settings.Lite
		if s.becomes.LiteExpiration > 0 && !isParent[t.name] {
			notes = append(notes, "The lite-expiration of topic "+t.name+" has no effect until its type is LITE.")
		}
		if s.becomesLite() && s.exists() {
			notes = append(notes, "Only the messages that topic "+t.name+" gets from now on join lite topics.")
		}
		if s.becomesLite() && p.a.hasTieredStorage(ctx, s.broker) {
			notes = append(notes, tieredLiteNote(t.name))
		}
	}
	for _, g := range p.groups {
		notes = append(notes, g.LiteNotes(isParent[g.LiteParent])...)
	}
	return notes
}

func (a *Client) hasTieredStorage(ctx context.Context, broker string) bool {
	var p api.Placement
	_ = Operate(ctx, a, broker, api.GetPlacement, api.PlacementRequest{}, &p) // The change itself reports a failure.
	return p.TieredStorage
}

func tieredLiteNote(topics ...string) string {
	return fmt.Sprintf("Tiered storage does not serve the lite topics of %s. When a message leaves the disk, also "+
		"early because the disk is full, bound consumer groups that have not read it lose it.", some(topics))
}

// TieringNotes returns what a user is told who turns tiered storage on. It is empty if no LITE topic can be seen.
func (svc LiteService) TieringNotes(ctx context.Context) []string {
	have, err := svc.client.catalogs(ctx)
	if err != nil {
		return nil
	}
	parents := slices.DeleteFunc(slices.Sorted(maps.Keys(have.topics)), func(name string) bool {
		t, _, _ := have.topic(name)
		return t.MessageType != settings.Lite
	})
	if len(parents) == 0 {
		return nil
	}
	return []string{tieredLiteNote(parents...)}
}

// GroupNotes returns settings.Group.LiteNotes. It claims nothing about a parent that it cannot read.
func (svc LiteService) GroupNotes(ctx context.Context, g settings.Group) []string {
	if g.LiteParent == "" {
		return g.LiteNotes(false)
	}
	isParent, err := svc.IsParent(ctx, g.LiteParent)
	return g.LiteNotes(isParent || err != nil)
}
