package main

import (
	"encoding/json"
	"fmt"
	"log"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// result is what a program has achieved on one system.
type result struct {
	// Arrived has an entry "GROUP MESSAGE" for each message that a listener has seen, and true if one has succeeded.
	Arrived    map[string]bool
	Deliveries int
	// Faults are unmet expectations, failed calls and, on RaftMQ, violations of Accounted-For.
	Faults []string
	// Broken says that the program has not come to its end.
	Broken bool
}

func (r *result) String() string {
	consumed := 0
	for _, succeeded := range r.Arrived {
		if succeeded {
			consumed++
		}
	}
	return fmt.Sprintf("%d seen, %d consumed, %d deliveries", len(r.Arrived), consumed, r.Deliveries)
}

func (o options) resultFile(p program) string { return filepath.Join(o.results, p.name+".json") }

// kept returns RocketMQ's result of an earlier run, or nil.
func (o options) kept(p program) *result {
	var r result
	text, err := os.ReadFile(o.resultFile(p))
	if o.fresh || p.alone || err != nil || json.Unmarshal(text, &r) != nil || r.Broken {
		return nil
	}
	return &r
}

func (o options) keep(p program, r *result) {
	text, err := json.Marshal(r)
	if err == nil {
		err = os.WriteFile(o.resultFile(p), text, 0o644)
	}
	if err != nil {
		log.Printf("RocketMQ's result of %s is not kept: %v", p.name, err)
	}
}

type verdict struct {
	name, summary string
	faults, notes []string
}

// judge holds RaftMQ's result against RocketMQ's, which is nil for a program that runs alone.
func judge(p program, here, there *result) verdict {
	v := verdict{name: p.name, summary: "here " + here.String(), faults: here.Faults}
	if there == nil {
		return v
	}
	v.summary += "; RocketMQ " + there.String()
	for _, fault := range there.Faults {
		v.notes = append(v.notes, "on RocketMQ: "+fault)
	}
	if there.Broken {
		v.faults = append(v.faults, "the program has not come to its end on RocketMQ")
	}
	var worse []string
	for _, key := range slices.Sorted(maps.Keys(there.Arrived)) {
		if succeeded, seen := here.Arrived[key]; !seen || there.Arrived[key] && !succeeded {
			worse = append(worse, key)
		}
	}
	text := fmt.Sprintf("%d arrive or succeed only on RocketMQ: %s", len(worse), strings.Join(few(worse), ", "))
	switch {
	case len(worse) > 0 && p.differs == "":
		v.faults = slices.Insert(v.faults, 0, text)
	case len(worse) > 0:
		v.notes = slices.Insert(v.notes, 0, text, "as intended: "+p.differs)
	}
	return v
}

// few shortens a list to what is worth printing.
func few(all []string) []string {
	const most = 5
	if len(all) <= most {
		return all
	}
	return append(slices.Clone(all[:most]), fmt.Sprintf("and %d more", len(all)-most))
}

func (v verdict) String() string {
	word := "ok    "
	if len(v.faults) > 0 {
		word = "FAILED"
	}
	head := fmt.Sprintf("%s %s: %s", word, v.name, v.summary)
	return strings.Join(slices.Concat([]string{head}, few(v.faults), few(v.notes)), "\n         ") + "\n"
}
