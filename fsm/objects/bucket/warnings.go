package bucket

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"raftmq/fsm/objects"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/lifecycle"
)

// isArchive reports whether the objects of a storage class must be restored by the store before they can be read. The
// last three are Alibaba's names. Google's ARCHIVE can be read at once, so only a read tells it from Tencent's.
func isArchive(storageClass string) bool {
	switch storageClass {
	case "GLACIER", "DEEP_ARCHIVE", "Archive", "ColdArchive", "DeepColdArchive":
		return true
	}
	return false
}

// Warnings names the settings of a bucket that harm a backup only after days: lifecycle rules, and versioning without a
// rule that deletes old versions. It is called after backup.Probe, whose upload shows whether there are versions.
// For a folder, it warns if the folder is missing, which can mean a typo or a missing mount.
func Warnings(ctx context.Context, target objects.Target) (warnings []string) {
	if folder, isFolder := target.(objects.Folder); isFolder && len(folder.MissingDirs(ctx)) > 0 {
		return []string{fmt.Sprintf("the folder %s does not exist, so the leader would create it: check that this "+
			"path leads to the same shared file system on all nodes", folder)}
	}
	s, ok := target.(*store)
	if !ok {
		return nil
	}
	if named := s.endpointRegion(); named != "" && named != s.Region {
		warnings = append(warnings, fmt.Sprintf("--bucket-endpoint is in region %s, but --bucket-region is %s, so "+
			"requests go to Amazon's endpoint for %[2]s: give both settings the same region", named, s.Region))
	}
	rules, err := s.lifecycleRules(ctx) // Most buckets have no rules, and some stores know none.
	if minio.ToErrorResponse(err).Code == minio.AccessDenied {
		warnings = append(warnings, "these keys may not read the bucket's lifecycle rules "+
			"(s3:GetLifecycleConfiguration): make sure that no rule expires or archives the backup's objects")
	}
	versionsExpire := false
	for _, rule := range rules {
		if !s.isSubjectTo(rule.Rule) {
			continue
		}
		versionsExpire = versionsExpire || !rule.NoncurrentVersionExpiration.IsDaysNull()
		if rule.harms() {
			warnings = append(warnings, fmt.Sprintf("the lifecycle rule %q expires or archives old objects, which "+
				"new restore points still need: remove the rule, and use --backup-keep", rule.ID))
		}
	}
	if s.versioned.Load() && !versionsExpire {
		warnings = append(warnings, "the bucket keeps deleted objects as old versions, so it never shrinks without a "+
			"lifecycle rule that has NoncurrentVersionExpiration and ExpiredObjectDeleteMarker: add such a rule")
	}
	return warnings
}

// isSubjectTo reports whether a rule can select objects of the backup, which have no tags.
func (s *store) isSubjectTo(rule lifecycle.Rule) bool {
	filter := rule.RuleFilter
	if rule.Status != "Enabled" || !filter.Tag.IsEmpty() || len(filter.And.Tags) > 0 {
		return false
	}
	own, selected := s.folder(""), cmp.Or(filter.Prefix, filter.And.Prefix, rule.Prefix)
	return strings.HasPrefix(own, selected) || strings.HasPrefix(selected, own)
}
