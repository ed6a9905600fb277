package tool

import (
	"fmt"
	"io"

	"raftmq/cmd/raftmq/result"
	"raftmq/transport/adminclient"
	"raftmq/transport/api"
)

// writeTiered says where the messages of a topic are, and who keeps them from expiring.
func writeTiered(out io.Writer, t adminclient.Traffic, keepUnread bool) {
	if keepUnread {
		fmt.Fprintln(out, "keep-unread: a message expires only after every consumer group has consumed it")
	}
	if t.Tiered == nil {
		return
	}
	size := "size unknown"
	if t.Tiered.Bytes >= 0 {
		size = "about " + api.FormatBytes(t.Tiered.Bytes)
	}
	fmt.Fprintf(out, "local: %s, about %s; tiered: %s, %s\n",
		result.Counted(max(t.Messages-t.Tiered.Messages, 0), "message"), api.FormatBytes(t.Bytes),
		result.Counted(t.Tiered.Messages, "message"), size)
	for _, holder := range t.Tiered.Holders {
		fmt.Fprintln(out, result.Printable(holder.String(), false))
	}
}

// totalBytes is the size of a topic in the log and in the bucket.
func totalBytes(t adminclient.Traffic) int64 {
	if t.Tiered == nil {
		return t.Bytes
	}
	return t.Bytes + max(t.Tiered.Bytes, 0)
}
