package importer

import (
	"path/filepath"
	"testing"
)

func TestImportKeepsParentsAndBindingsWithoutLiteOffsets(t *testing.T) {
	const liteQueue = "%LMQ%$Payments$alice"
	o := history(t, "5.3.3-pop")
	config := filepath.Join(o.Store, "config")
	replace(t, filepath.Join(config, "topics.json"), `"FIFO"`, `"LITE"`)
	replace(t, filepath.Join(config, "subscriptionGroup.json"), `"groupName":"workers"`,
		`"groupName":"workers","attributes":{"lite.bind.topic":"Payments"}`)
	replace(t, filepath.Join(config, "consumerOffset.json"), `"offsetTable":{`,
		`"offsetTable":{"`+liteQueue+`@workers":{0:3},`)
	_, tables := imported(t, o)
	if !tables.IsBoundTo("workers", "Payments") || tables.HasOffsets("workers", liteQueue) {
		t.Errorf("the parent is %q, and the offsets are %v", tables.BoundParent("workers"),
			tables.GroupOffsets("workers"))
	}
}
