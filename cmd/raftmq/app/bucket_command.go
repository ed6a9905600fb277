package app

import (
	"cmp"
	"errors"
	"fmt"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/clustertool"
	"raftmq/cmd/raftmq/config"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/fsm/backup"
	"raftmq/fsm/objects"
	"raftmq/fsm/objects/bucket"

	"github.com/spf13/cobra"
)

func newBucketCommand() *cobra.Command {
	loader := newLoader()
	check := &cobra.Command{
		Use:   "check [PLACE]",
		Short: "Test whether backups can be kept in a bucket or a folder",
		Long: `Lists the place, writes an object of 16 MiB, reads it whole and in part, and deletes it. It names what
is wrong with the endpoint, the keys or their rights, and touches no backup. It needs no cluster.
It warns of lifecycle rules that would expire or archive the backup, and of versioning that would
keep deleted objects forever. It also warns of a folder that does not exist.

The command takes the server's flags, environment and configuration file. PLACE is s3://NAME/PREFIX
or a folder; the default is --bucket.`,
		Example: `  raftmq bucket check --config /etc/raftmq.yaml
  raftmq bucket check s3://backups/mq --bucket-endpoint https://s3.example.com --bucket-keys keys.yml`,
		Args: loader.ArgsBeside(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			var cfg config.Node
			err := loader.Load(&cfg)
			place := cmp.Or(append(args, cfg.Bucket)...)
			if err != nil && (place == "" || bucketRefused(loader, place)) {
				return err
			} else if place == "" {
				return errors.New("name a place, or give --bucket or --config")
			}
			to, err := cfg.BucketConfig().Open(place)
			if err != nil {
				return err
			}
			return probe(cmd, to)
		},
	}
	loader.Register(check)
	return cli.Parent(&cobra.Command{Use: "bucket", Short: "Test the object store, and verify tiered messages"},
		result.Flag(check), clustertool.NewBucketVerifyCommand(), clustertool.NewBucketResumeSweepCommand())
}

// bucketRefused reports whether a setting that is needed to reach a place could not be read. A command that makes no
// node ignores the others.
func bucketRefused(loader *setting.Loader[config.Node], place string) bool {
	return isBucket(place) &&
		loader.Refused("bucket-endpoint", "bucket-region", "bucket-keys", "bucket-in-host-name", "bucket-encryption")
}

func probe(cmd *cobra.Command, to objects.Target) error {
	ctx, cancel := cli.UntilSignal(cmd)
	defer cancel()
	out, ok := cmd.OutOrStdout(), true
	steps := backup.Probe(ctx, to)
	for _, s := range steps {
		fmt.Fprintf(out, "%-17s %s\n", s.Name, result.Printable(cmp.Or(s.Error, "ok"), false))
		ok = ok && s.Error == ""
	}
	warnings := []string{}
	if ok {
		warnings = append(warnings, bucket.Warnings(ctx, to)...)
	}
	for _, w := range warnings {
		fmt.Fprintf(out, "warning: %s\n", result.Printable(w, false))
	}
	result.Set(out, result.Fields{"place": to.Where(""), "steps": steps, "warnings": warnings, "ok": ok})
	if !ok {
		return fmt.Errorf("%s cannot keep backups; check the step above that has failed", to.Where(""))
	}
	return result.Wrote(fmt.Fprintf(out, "%s can keep backups\n", to.Where("")))
}
