package app

import (
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"raftmq/cmd/raftmq/config"
	"raftmq/cmd/raftmq/setting"
	"raftmq/commitlog/quantity"
	"raftmq/fsm/backup"
	"raftmq/fsm/metadata"
	"raftmq/fsm/objects/bucket"
)

// None of these settings looks at a file or at the store, which a start must not wait for (Bucket-Never-Stalls).
var backupSettings = settings{
	{
		Name: "bucket",
		Kind: setting.Text("place", "s3://NAME/PREFIX, or a folder that all nodes share", checked(bucket.CheckPlace)),
		Help: "Bucket or folder to which the leader writes a continuous backup. Use the same value on all nodes, and " +
			"try it with raftmq bucket check",
		Check: checkBackupFolder,
	},
	{
		Name:  "bucket-endpoint",
		Kind:  setting.Text("URL", "https://HOST or http://HOST, with an optional port", checked(bucket.CheckEndpoint)),
		Help:  "Address of the object store, such as https://s3.eu-west-1.amazonaws.com. A bucket needs it",
		Check: func(c *config.Node) *conflict { return bucketNeeds(c, c.BucketEndpoint) },
	},
	{
		Name: "bucket-region",
		Kind: setting.Text("region", "letters, digits, '_' and '-'", func(text string) (string, error) {
			if !regionPattern.MatchString(text) {
				return "", setting.ErrNotAllowed
			}
			return text, nil
		}),
		Default: bucket.DefaultRegion,
		Help:    "Region of the bucket, for which requests are signed",
	},
	{
		Name: "bucket-keys",
		Kind: setting.Text("file", "a file, or "+bucket.Role, checked(func(string) error { return nil })),
		Help: "YAML file with the store's accessKey, secretKey and optional securityToken; it may change at any " +
			"time. " + bucket.Role + " takes the AWS role of the pod or the machine instead. A bucket needs it",
		Check: func(c *config.Node) *conflict { return bucketNeeds(c, c.BucketKeys) },
	},
	{
		Name:    "bucket-in-host-name",
		Kind:    setting.Bool(),
		Default: "false",
		Help:    "Put the bucket's name before the endpoint's host instead of into the path, as some stores demand",
	},
	{
		Name: "bucket-encryption",
		Kind: setting.Text("kind", bucket.Encryptions, checked(bucket.CheckEncryption)),
		Help: "Server-side encryption that each upload asks for, as the policies of some buckets demand. Without " +
			"it, the bucket's default encryption applies",
	},
	{
		Name:    "backup-interval",
		Kind:    setting.Duration(100*time.Millisecond, setting.Day, 0),
		Default: "10s",
		Help: "Time between two restore points in the bucket while anything changes. A loss of all nodes costs this " +
			"time plus one upload: this is the recovery point objective (RPO)",
	},
	{
		Name:    "backup-keep",
		Kind:    setting.Duration(time.Second, 3650*setting.Day, 0),
		Default: quantity.FormatDuration(backup.DefaultKeep),
		Help: "How far back the leader's restore points reach. All restore points of the last hour are kept, and " +
			"before that one for each ten minutes. Without this setting, a longer time that the backup has " +
			"recorded stays in effect",
	},
	{
		Name:     "tiered-storage",
		RocketMQ: metadata.TieredStorageSetting,
		Kind:     setting.Bool(),
		Default:  "false",
		Change:   setting.WhileRunning,
		Help: "Move old segments to the bucket, so that topics can outlive file-reserved-time and a full disk " +
			"deletes nothing. The cluster records this setting, and only raftmq config set turns it off",
		Check: func(c *config.Node) *conflict {
			if c.TieredStorage && c.Bucket == "" {
				return &conflict{Reason: "needs --bucket on all nodes"}
			}
			return nil
		},
	},
}

var regionPattern = regexp.MustCompile(`^[a-zA-Z0-9_-]+$`)

// checked reads a text that stays as it is.
func checked(check func(string) error) func(string) (string, error) {
	return func(text string) (string, error) {
		if check(text) != nil {
			return "", setting.ErrNotAllowed
		}
		return text, nil
	}
}

func isBucket(place string) bool { return strings.HasPrefix(place, "s3://") }

func bucketNeeds(c *config.Node, value string) *conflict {
	if isBucket(c.Bucket) && value == "" {
		return &conflict{Reason: "is required with --bucket " + c.Bucket}
	}
	return nil
}

func checkBackupFolder(c *config.Node) *conflict {
	if c.Bucket == "" || isBucket(c.Bucket) {
		return nil
	}
	dir, _ := filepath.Abs(c.Bucket)
	if isWithin(c.DataDir, dir) {
		return &conflict{With: "data-dir", Reason: "a backup inside the data folder is lost with it"}
	}
	return nil
}
