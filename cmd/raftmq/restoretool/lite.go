package restoretool

import (
	"context"
	"fmt"

	"raftmq/commitlog/record"
	"raftmq/commitlog/suggest"
)

// isLinked reports whether a record is part of a lite topic, which proves that its topic had the type LITE.
func isLinked(v record.View) bool {
	_, _, linked := record.LiteLinkOf(v)
	return linked
}

// findsLiteMessage looks for a lite message to copy, in the backups that do not have the topic's settings.
func (r *restore) findsLiteMessage(ctx context.Context) (found bool) {
	for _, p := range r.parts {
		if found || !p.lacksSettings {
			continue
		}
		fmt.Fprintf(r.out, "no restore point has the settings of %s: looking for lite messages first\n", r.topic)
		// The scan that copies reports damage, and warns about the lite messages that a failure has hidden here.
		_ = p.scanWithTier(ctx, r.topic, func(_ int64, v record.View) error {
			found = string(v.Topic()) == r.topic && r.inRange(v.StoreTimestamp()) && isLinked(v)
			if found || v.StoreTimestamp() >= r.to {
				return errEnough
			}
			return nil
		})
	}
	return found
}

// notePresent notes what a message of the target stands for.
func (r *restore) notePresent(m *record.Message) {
	if r.inRange(m.StoreTimestamp) {
		r.present.add(ownIdentity(m))
	}
	otherIdentities(m, r.present.add)
	if _, linked := record.Property(m.Properties, record.PropertyLiteLink); !linked {
		return
	}
	if r.inRange(m.StoreTimestamp) {
		r.presentLinked.add(ownIdentity(m))
	}
	otherIdentities(m, r.presentLinked.add)
}

// presentFor returns the messages of the target that can stand for a record. In a target of type LITE, a copy that has
// joined no lite topic does not stand for a lite message.
func (r *restore) presentFor(v record.View) *identities {
	if r.intoLite && isLinked(v) {
		return &r.presentLinked
	}
	return &r.present
}

// checkLiteTarget warns at the first lite message if the target has another type.
func (r *restore) checkLiteTarget(v record.View) {
	if r.intoLite || r.warnedOfType || !isLinked(v) {
		return
	}
	r.warnedOfType = true
	r.target.session.Warn(fmt.Sprintf("the backup has lite messages, but topic %s is not of type LITE, so bound "+
		"consumer groups do not get the copies; to change that, run %s and repeat the restore", r.into,
		suggest.Command("topic set", r.into, "--message-type LITE")))
}
