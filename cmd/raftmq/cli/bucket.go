package cli

import (
	"raftmq/fsm/objects/bucket"

	"github.com/spf13/cobra"
)

// BucketFlags gives a command the flags that say how to reach a bucket. They are named like the server's settings.
func BucketFlags(cmd *cobra.Command) *bucket.Config {
	c, fs := new(bucket.Config), cmd.Flags()
	fs.StringVar(&c.Endpoint, "bucket-endpoint", "", "`URL` of the object store, for s3://")
	fs.StringVar(&c.Region, "bucket-region", bucket.DefaultRegion, "`region` of the bucket")
	fs.StringVar(&c.Keys, "bucket-keys", "", "YAML `file` with the store's accessKey and secretKey, or "+bucket.Role)
	fs.BoolVar(&c.InHostName, "bucket-in-host-name", false, "put the bucket's name before the endpoint's host")
	return c
}
