package survey

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftmq/transport/api"
)

// diskText has one line for the nodes whose disks are filling, with the figures of the worst. A node that refuses
// messages reports that as its own problem.
func diskText(nodes []Node) string {
	var names []string
	var disks []*api.DiskOutlook
	for _, n := range nodes {
		if s := n.Status; s != nil && s.Disk != nil &&
			(s.Disk.State == api.DiskFilling || s.Disk.State == api.DiskDeleting) {
			names, disks = append(names, s.NodeID), append(disks, s.Disk)
		}
	}
	if len(disks) == 0 {
		return ""
	}
	worst := slices.MinFunc(disks, func(a, b *api.DiskOutlook) int {
		// "deleting" sorts before "filling", and -1 seconds last.
		return cmp.Or(cmp.Compare(a.State, b.State), cmp.Compare(uint64(a.SecondsLeft), uint64(b.SecondsLeft)))
	})
	return strings.Join(names, ", ") + ": " + worst.Problem() + "\n"
}

// deletionText says why the leader does not delete segments that are due.
func deletionText(view *Status) string {
	if view == nil || view.Disk == nil || view.Disk.DeletionWaitsFor == "" {
		return ""
	}
	return "the deletion of old segments waits for " + view.Disk.DeletionWaitsFor + "\n"
}

// lossText reports the loss of messages that belong to no group.
func lossText(view *Status) string {
	if view == nil || view.Lost == nil {
		return ""
	}
	var all api.GroupLosses
	for _, l := range view.Lost.Losses {
		all.AddLosses(api.GroupLosses{Lost: l.Messages, LostByDisk: l.ByDisk, LastLossMillis: l.LastMillis})
	}
	return fmt.Sprintf("%s: %s. They will not be delivered unless their producers send them again\n", describeLoss(all),
		view.Lost.Describe(api.Loss.String))
}

func describeLoss(l api.GroupLosses) string {
	return fmt.Sprintf("messages were deleted unread, last at %s (%s)",
		time.UnixMilli(l.LastLossMillis).UTC().Format(time.RFC3339), api.LossReason(l.Lost, l.LostByDisk))
}
