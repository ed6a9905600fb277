package clustertool

import (
	"archive/tar"
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strings"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/survey"

	"github.com/spf13/cobra"
)

func newDebugCommand() *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use:   "debug",
		Short: "Collect what a bug report needs",
	}, newDebugBundleCommand())
}

// diagnosticsTime is how long a node may take to collect its files, beside the time of a CPU profile.
const diagnosticsTime = 20 * time.Second

func newDebugBundleCommand() *cobra.Command {
	var flags cli.Flags
	var output string
	var profile time.Duration
	cmd := &cobra.Command{
		Use:   "bundle",
		Short: "Write one archive for a bug report, with the files of all nodes",
		Long: `Writes one archive for a bug report. For each node that can be found, it holds the status, version,
settings with their sources, the last 512 KiB of the log, metrics, and profiles of goroutines,
memory and CPU. It holds no messages and no keys. The log and the status name topics, consumer
groups and addresses, so review the files before you publish them.

A node that does not respond is noted in the archive, and delays the command by at most --timeout.`,
		Example: `  raftmq debug bundle
  raftmq debug bundle --name-servers 10.0.0.1:9876 --output report.tar.gz --cpu-profile 30s
  kubectl exec raftmq-0 -- raftmq debug bundle --output - > report.tar.gz`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if profile < 0 || profile > time.Minute {
				return setting.FlagError("cpu-profile", profile, "allowed: 0s to 1m")
			}
			asJSON, _ := cmd.Flags().GetBool("json")
			if output == "-" && (asJSON || result.IsTerminal(cmd.OutOrStdout())) {
				return setting.FlagError("output", output, "needs standard output for the archive: redirect it to a "+
					"file, and leave --json out")
			}
			nodes, err := scope("").askByFlags(cmd, &flags)
			if err != nil {
				return err
			}
			if survey.FirstAnswer(nodes) == nil {
				return cli.NoLeader(nodes)
			}
			if output == "" {
				output = "raftmq-debug-" + time.Now().Format("20060102-150405") + ".tar.gz"
			}
			ctx, cancel := cli.UntilSignal(cmd)
			defer cancel()
			reports := collectReports(ctx, nodes, profile)
			if output == "-" {
				if err := zipBundle(cmd.OutOrStdout(), nodes, reports); err != nil {
					return err
				}
				return errors.Join(printBundle(cmd.ErrOrStderr(), "the archive", reports), missingGroups(nodes))
			}
			if err := writeBundle(output, nodes, reports); err != nil {
				return err
			}
			return errors.Join(printBundle(cmd.OutOrStdout(), output, reports), missingGroups(nodes))
		},
	}
	flags.Register(cmd, cli.AskTime, "how long to wait for a node's status")
	cmd.Flags().StringVarP(&output, "output", "o", "",
		"`file` to write, or - for standard output (default raftmq-debug-TIME.tar.gz)")
	cmd.Flags().DurationVar(&profile, "cpu-profile", 5*time.Second, "how long to profile the CPU; 0 skips the profile")
	return result.Flag(cmd)
}

// missingGroups names the broker groups of which no node answers.
func missingGroups(nodes []survey.Node) (err error) {
	for _, g := range survey.Split(nodes) {
		if survey.FirstAnswer(g.Nodes) == nil {
			err = errors.Join(err, errors.New(g.Says("none of its nodes answers, so the archive lacks their files")))
		}
	}
	return err
}

// nodeReport is what one node contributes to a bundle.
type nodeReport struct {
	name  string // of its folder
	files []api.DiagnosticsFile
	err   error // why there are none
}

// collectReports asks all nodes at the same time.
func collectReports(ctx context.Context, nodes []survey.Node, profile time.Duration) []nodeReport {
	reports := make([]nodeReport, len(nodes))
	done := make(chan struct{})
	for i, n := range nodes {
		go func() {
			reports[i] = collectReport(ctx, n, profile)
			done <- struct{}{}
		}()
	}
	for range nodes {
		<-done
	}
	return reports
}

func collectReport(ctx context.Context, n survey.Node, profile time.Duration) nodeReport {
	r := nodeReport{name: n.NodeID}
	if r.name == "" {
		r.name = strings.NewReplacer(":", "_", "/", "_").Replace(cmp.Or(n.Address, n.BrokerGroup))
	}
	if n.Status == nil {
		r.err = errors.New(strings.TrimSpace(survey.SilentText(n, true)))
		return r
	}
	ctx, cancel := client.WithPatience(ctx, profile+diagnosticsTime)
	defer cancel()
	var a api.DiagnosticsAnswer
	r.err = client.Operate(ctx, []string{n.Address}, api.GetDiagnostics,
		api.DiagnosticsRequest{CPUProfileMillis: profile.Milliseconds()}, &a)
	r.files = a.Files
	return r
}

const bundleReadme = `A bug report of a RaftMQ cluster, made by "raftmq debug bundle" at %s.

status.json          every node as it sees itself, and which did not answer
NODE/version.txt     version, revision and Go version
NODE/settings.txt    settings with their sources
NODE/log.txt         the end of the log since the node's start
NODE/metrics.txt     metrics, as /metrics has them
NODE/goroutines.txt  what the process is doing
NODE/heap.pprof, NODE/cpu.pprof   profiles for "go tool pprof"
NODE/error.txt       why a node's files are missing
`

func writeBundle(name string, nodes []survey.Node, reports []nodeReport) error {
	f, err := os.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if errors.Is(err, os.ErrExist) {
		return setting.FlagError("output", name, "exists already: name another file, or delete it")
	} else if err != nil {
		return setting.FlagError("output", name, err.Error())
	}
	if err = errors.Join(zipBundle(f, nodes, reports), f.Close()); err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	return nil
}

func zipBundle(w io.Writer, nodes []survey.Node, reports []nodeReport) error {
	zip := gzip.NewWriter(w)
	return errors.Join(packBundle(tar.NewWriter(zip), nodes, reports), zip.Close())
}

func packBundle(t *tar.Writer, nodes []survey.Node, reports []nodeReport) error {
	now := time.Now()
	add := func(name string, content []byte) error {
		h := tar.Header{Name: "raftmq-debug/" + name, Mode: 0o600, Size: int64(len(content)), ModTime: now}
		if err := t.WriteHeader(&h); err != nil {
			return err
		}
		_, err := t.Write(content)
		return err
	}
	var status bytes.Buffer
	errs := []error{add("README.txt", fmt.Appendf(nil, bundleReadme, now.Format(time.RFC3339))),
		result.WriteJSON(&status, nodes), add("status.json", status.Bytes())}
	for _, r := range reports {
		if r.err != nil {
			errs = append(errs, add(r.name+"/error.txt", []byte(r.err.Error()+"\n")))
		}
		for _, file := range r.files {
			content, err := unpacked(file.Gzip)
			errs = append(errs, err, add(r.name+"/"+path.Base(file.Name), content))
		}
	}
	return errors.Join(append(errs, t.Close())...)
}

func unpacked(b []byte) ([]byte, error) {
	r, err := gzip.NewReader(bytes.NewReader(b))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}

func printBundle(out io.Writer, name string, reports []nodeReport) error {
	missing := map[string]string{}
	w := result.Table(out)
	for _, r := range reports {
		if r.err != nil {
			missing[r.name] = r.err.Error()
			fmt.Fprintf(w, "%s\tmissing\t%v\n", r.name, r.err)
			continue
		}
		names := make([]string, len(r.files))
		for i, f := range r.files {
			names[i] = f.Name
		}
		fmt.Fprintf(w, "%s\t%d files\t%s\n", r.name, len(r.files), strings.Join(names, ", "))
	}
	result.Set(out, result.Fields{"file": name, "errors": missing})
	fmt.Fprintf(w, "wrote %s: topics, groups and addresses are named in it\n", name)
	return w.Flush()
}
