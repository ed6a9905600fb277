package backup

import (
	"context"
	"slices"
	"testing"

	"raftmq/fsm/objects"
)

// misreported is a target whose lists show each object with a change.
type misreported struct {
	*memory
	distort func(*objects.Object)
}

func (m misreported) List(ctx context.Context, dir string) ([]objects.Object, error) {
	list, err := m.memory.List(ctx, dir)
	for i := range list {
		m.distort(&list[i])
	}
	return list, err
}

func TestAProbeNoticesAListThatLacksItsObject(t *testing.T) {
	for name, c := range map[string]struct {
		distort func(*objects.Object)
		failed  []string
	}{
		"a right list": {func(*objects.Object) {}, nil},
		"another size": {func(o *objects.Object) { o.Size-- }, []string{"list what is new"}},
	} {
		to := misreported{newMemory(), c.distort}
		steps := Probe(t.Context(), to)
		var failed []string
		for _, step := range steps {
			if step.Error != "" {
				failed = append(failed, step.Name)
			}
		}
		if len(steps) != 6 || !slices.Equal(failed, c.failed) || len(to.objects) > 0 {
			t.Errorf("%s: the steps are %+v, and %d objects are left", name, steps, len(to.objects))
		}
	}
}
