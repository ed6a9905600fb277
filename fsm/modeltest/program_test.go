package modeltest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
)

// A step is the name of its kind and its arguments.
type step []string

// number returns an argument that is a number.
func (s step) number(i int) int {
	n, _ := strconv.Atoi(s[i]) // parse has checked it
	return n
}

// Any list of steps is a program: a step that finds nothing to act on does nothing.
type program []step

func (p program) String() string {
	var b strings.Builder
	for _, s := range p {
		b.WriteString(strings.Join(s, " ") + "\n")
	}
	return b.String()
}

// parse reads what String writes. It skips empty lines and those that begin with #.
func parse(text string) (p program, err error) {
	for line := range strings.Lines(text) {
		s := step(strings.Fields(line))
		if len(s) == 0 || s[0][0] == '#' {
			continue
		}
		k := kindOf(s)
		if k == nil || len(s) != 1+len(k.arguments) {
			return nil, fmt.Errorf("%q is no step, or has the wrong number of arguments", line)
		}
		for i, allowed := range k.arguments {
			if !slices.Contains(allowed, s[1+i]) {
				return nil, fmt.Errorf("argument %d of %q must be one of %v", 1+i, line, allowed)
			}
		}
		p = append(p, s)
	}
	return p, nil
}

func kindOf(s step) *kind {
	if i := slices.IndexFunc(kinds, func(k kind) bool { return k.name == s[0] }); i >= 0 {
		return &kinds[i]
	}
	return nil
}

// generator makes one program. Each program uses only some of the kinds of steps and some of the values of each
// argument, so that the same few things meet again and again.
type generator struct {
	*rand.Rand
	chosen map[*string][]string // by the first element of all values
}

// features says what a program may use beside the steps of one broker group.
type features struct {
	brokerGroups int
	tiered, lite bool
}

func generate(seed uint64, f features) (p program) {
	g := generator{rand.New(rand.NewPCG(seed, 0)), map[*string][]string{}}
	brokerGroups := f.brokerGroups
	var deck []*kind
	usable, opening := kindsOfOne, openings[brokerGroups][0]
	if brokerGroups > 1 {
		usable = slices.Concat(kindsOfOne, kindsOfTwo)
		opening = openings[brokerGroups][g.IntN(len(openings[brokerGroups]))]
	}
	if f.lite {
		isExcluded := func(k kind) bool { return !slices.Contains(besideLite, k.name) }
		usable = append(slices.DeleteFunc(slices.Clone(usable), isExcluded), kindsOfLite...)
		opening = liteOpening
	}
	if f.tiered {
		isExcluded := func(k kind) bool { return slices.Contains(notTiered, k.name) }
		usable = slices.DeleteFunc(slices.Concat(usable, kindsOfTier), isExcluded)
	}
	for i := range usable {
		if k := &usable[i]; k.always || g.IntN(2) == 0 {
			deck = append(deck, slices.Repeat([]*kind{k}, k.weight)...)
		}
	}
	for text := range strings.SplitSeq("thresholds, bodies, "+opening, ",") {
		if given := step(strings.Fields(text)); given[0] == "grow" || g.IntN(5*brokerGroups) > 0 {
			s := g.step(kindOf(given))
			for i, word := range given {
				if word != "*" {
					s[i] = word
				}
			}
			p = append(p, s)
		}
	}
	for range 10 + g.IntN(50) {
		p = append(p, g.step(deck[g.IntN(len(deck))]))
	}
	return p
}

func (g generator) step(k *kind) step {
	s := step{k.name}
	for _, all := range k.arguments {
		some := g.chosen[&all[0]]
		if some == nil {
			for range 1 + g.IntN(len(all)+1) {
				some = append(some, all[g.IntN(len(all))])
			}
			g.chosen[&all[0]] = some
		}
		s = append(s, some[g.IntN(len(some))])
	}
	return s
}

// shrink returns a program that still fails, and from which no step can be taken and no argument made simpler.
func shrink(p program, fails func(program) bool) program {
	for before := ""; before != p.String(); {
		before = p.String()
		for n := len(p) / 2; n > 0; n /= 2 {
			for at := len(p) - n; at >= 0; at -= n {
				if shorter := slices.Delete(slices.Clone(p), at, min(at+n, len(p))); fails(shorter) {
					p = shorter
				}
			}
		}
		for i := range p {
			p = simplify(p, i, fails)
		}
	}
	return p
}

// simplify gives the arguments of a step the earliest of their values with which the program fails.
func simplify(p program, i int, fails func(program) bool) program {
	for a, all := range kindOf(p[i]).arguments {
		for _, value := range all[:slices.Index(all, p[i][1+a])] {
			simpler := slices.Clone(p)
			simpler[i] = slices.Clone(p[i])
			if simpler[i][1+a] = value; fails(simpler) {
				p = simpler
				break
			}
		}
	}
	return p
}
