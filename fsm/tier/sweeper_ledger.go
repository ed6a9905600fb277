package tier

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/objects"
)

// The ledger is the object tier/GENERATION_sweep_VERSION_SUM, so that the tables need only its name. It is a zstd frame
// of ledgerFormat and a sorted list, encoded as in an index:
//
//	name of an object | the sweep's clock when the object was first found unneeded
const ledgerFormat = "raftmq tier ledger 1\n"

var ledgerPattern = regexp.MustCompile(`^` + objects.TierDir + `/([0-9A-Za-z-]+)_sweep_\d+_[0-9a-f]{8}(` +
	regexp.QuoteMeta(objects.Unfinished) + `)?$`)

// ledger says since when every sweep has found an object unneeded.
type ledger map[string]int64

// continued returns the ledger after a sweep. An object that any sweep has spared or not listed begins again.
func (l ledger) continued(unneeded []string, clock int64) ledger {
	next := make(ledger, len(unneeded))
	for _, name := range unneeded {
		since, known := l[name]
		if !known {
			since = clock
		}
		next[name] = since
	}
	return next
}

// foundBy returns the objects that were found unneeded up to a time, with the indexes last.
func (l ledger) foundBy(clock int64) []string {
	var data, indexes []string
	for _, name := range slices.Sorted(maps.Keys(l)) {
		switch _, number, _ := parseName(name); {
		case l[name] > clock:
		case number > 0:
			data = append(data, name)
		default:
			indexes = append(indexes, name)
		}
	}
	return append(data, indexes...)
}

func (l ledger) encode() []byte {
	b := record.AppendNumbers([]byte(ledgerFormat), int64(len(l)))
	for _, name := range slices.Sorted(maps.Keys(l)) {
		b = append(record.AppendNumbers(b, int64(len(name))), name...)
		b = record.AppendNumbers(b, l[name])
	}
	return b
}

func decodeLedger(plain []byte) (ledger, error) {
	rest, known := bytes.CutPrefix(plain, []byte(ledgerFormat))
	r, l := &numbers{rest: rest}, ledger{}
	for range r.count() {
		name := r.text()
		l[name] = r.next()
	}
	if !known || r.failed || len(r.rest) > 0 {
		return nil, fmt.Errorf("%w: the ledger of the sweep is malformed", ErrDamaged)
	}
	return l, nil
}

// readLedger returns an empty ledger in place of a lost ledger, so that all objects wait again.
func (w *sweeping) readLedger(ctx context.Context) (ledger, error) {
	stored := w.record.Ledger
	if stored.Name == "" {
		return nil, nil
	}
	f := frame{stored.Name, extent{length: stored.Length, sum: stored.Sum}}
	plain, err := NewInspector(w.Bucket, w.Tables).plain(ctx, f)
	if err == nil {
		return decodeLedger(plain)
	}
	fault, err := faultOf(stored.Name, err)
	if fault != nil {
		w.Logger.Warn("unneeded objects of tiered storage stay for another --backup-keep", "reason", fault.String())
	}
	return nil, err
}

// writeLedger uses the record's version in the name, so no late deletion of a former ledger can hit the new ledger.
func (w *sweeping) writeLedger(ctx context.Context, l ledger) (command.SweepLedger, error) {
	if len(l) == 0 {
		return command.SweepLedger{}, nil
	}
	object, e := appendFrame(newEncoder(), nil, l.encode())
	name := fmt.Sprintf("%s/%s_sweep_%d_%08x", objects.TierDir, w.record.Generation, w.record.Version, e.sum)
	ctx, cancel := context.WithTimeout(ctx, uploadTime)
	defer cancel()
	return command.SweepLedger{Name: name, Length: e.length, Sum: e.sum}, w.Bucket.Put(ctx, name, object)
}

// formerLedgers returns the ledgers that the committed record has replaced.
func (w *sweeping) formerLedgers(list []objects.Object) (names []string) {
	for _, o := range list {
		fields := ledgerPattern.FindStringSubmatch(o.Name)
		if fields != nil && w.authority.Owns(fields[1]) && o.Name != w.record.Ledger.Name {
			names = append(names, o.Name)
		}
	}
	return names
}
