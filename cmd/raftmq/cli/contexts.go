package cli

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"raftmq/cmd/raftmq/setting"
	"raftmq/commitlog/platform"
	"raftmq/commitlog/quantity"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"
)

// Variables of the environment that choose a context and the file of contexts.
const (
	contextVariable      = EnvPrefix + "_CONTEXT"
	ContextsFileVariable = EnvPrefix + "_CONTEXTS_FILE"
)

// savedContext is how to reach one cluster.
type savedContext struct {
	NameServers string `yaml:"nameServers" json:"nameServers"`
	AccessKey   string `yaml:"accessKey,omitempty" json:"accessKey,omitempty"`
	SecretKey   string `yaml:"secretKey,omitempty" json:"-"`
	TLSCA       string `yaml:"tlsCa,omitempty" json:"tlsCa,omitempty"`
	TLSCert     string `yaml:"tlsCert,omitempty" json:"tlsCert,omitempty"`
	TLSKey      string `yaml:"tlsKey,omitempty" json:"tlsKey,omitempty"`
}

// contextFile is the file of a user's contexts.
type contextFile struct {
	Current  string                  `yaml:"current,omitempty"`
	Contexts map[string]savedContext `yaml:"contexts"`

	path string // "" if the user has no folder for it
}

// readContexts reads the file. One that does not exist has no contexts.
func readContexts() (*contextFile, error) {
	f := &contextFile{path: os.Getenv(ContextsFileVariable), Contexts: map[string]savedContext{}}
	if dir, err := os.UserConfigDir(); f.path == "" && err == nil {
		f.path = filepath.Join(dir, "raftmq", "contexts.yaml")
	}
	info, err := os.Stat(f.path)
	if err != nil { // also after sudo, which may keep the home folder of another user
		return f, nil
	}
	text, err := os.ReadFile(f.path)
	if err != nil {
		return nil, err
	}
	if err := f.parse(text); err != nil {
		return nil, fmt.Errorf("%s: %w", f.path, err)
	}
	if mode := info.Mode().Perm(); platform.Unix && mode&0o077 != 0 && len(f.Contexts) > 0 {
		return nil, fmt.Errorf("%s may hold secrets, and other users can open it (mode %04o): chmod 600 %[1]s", f.path,
			mode)
	}
	return f, nil
}

func (f *contextFile) parse(text []byte) error {
	d := yaml.NewDecoder(bytes.NewReader(text))
	d.KnownFields(true)
	if err := d.Decode(f); err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("%w\nallowed: current, and contexts with nameServers, accessKey, secretKey, tlsCa, tlsCert "+
			"and tlsKey", err)
	}
	if d.Decode(new(yaml.Node)) != io.EOF {
		return errors.New("holds several YAML documents: one is allowed")
	}
	if f.Contexts == nil {
		f.Contexts = map[string]savedContext{}
	}
	for _, name := range f.names() {
		c := f.Contexts[name]
		if _, err := (&Flags{NameServers: c.NameServers}).Addresses(); err != nil {
			return fmt.Errorf("context %q: nameServers is %q; allowed: addresses host:port, separated by ; or ,", name,
				c.NameServers)
		}
		if (c.AccessKey == "") != (c.SecretKey == "") {
			return fmt.Errorf("context %q: give both accessKey and secretKey, or none", name)
		}
	}
	return nil
}

// write replaces the file with one that only its owner can open.
func (f *contextFile) write() error {
	if f.path == "" {
		return errors.New("this user has no home folder: name a file with " + ContextsFileVariable)
	}
	path := f.path
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	if info, err := os.Stat(path); err == nil && info.Mode()&fs.ModeType != 0 {
		return fmt.Errorf("%s is no file: name one with %s", path, ContextsFileVariable)
	}
	text, err := yaml.Marshal(f)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	file, err := os.CreateTemp(filepath.Dir(path), ".contexts-*") // with mode 0600
	if err != nil {
		return err
	}
	_, err = file.Write(text)
	if err = errors.Join(err, file.Sync(), file.Close()); err == nil {
		err = os.Rename(file.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(file.Name()))
	}
	return nil
}

func (f *contextFile) names() []string { return slices.Sorted(maps.Keys(f.Contexts)) }

func (f *contextFile) find(name string) (savedContext, error) {
	c, ok := f.Contexts[name]
	switch {
	case ok:
		return c, nil
	case len(f.Contexts) == 0:
		return c, fmt.Errorf("there is no context %q; raftmq context add saves one", name)
	}
	return c, fmt.Errorf("there is no context %q in %s; it has %s", name, f.path, strings.Join(f.names(), ", "))
}

// addressVariable names the variable of the environment that gives addresses, "" if none does.
func addressVariable() string {
	// The second is RocketMQ's own, for people who have it set.
	for _, name := range []string{setting.EnvName(EnvPrefix, "name-servers"), "NAMESRV_ADDR"} {
		if os.Getenv(name) != "" {
			return name
		}
	}
	return ""
}

// useContext gives the flags that are not on the command line the values of a context. A command that gets addresses
// from elsewhere uses only a context that --context names, so a secret is never used with another cluster by accident.
func (f *Flags) useContext(cmd *cobra.Command) error {
	flags := cmd.Flags()
	switch {
	case flags.Changed("context") && f.context == "":
		return setting.FlagError("context", "", "needs a name")
	case flags.Changed("context"):
	case flags.Changed("name-servers") || addressVariable() != "":
		return nil
	default:
		f.context = os.Getenv(contextVariable)
	}
	file, err := readContexts()
	if err != nil {
		return err
	}
	if f.context == "" {
		if f.context = file.Current; f.context == "" {
			return nil
		}
	}
	c, err := file.find(f.context)
	if err != nil {
		return err
	}
	if f.OneNode && !flags.Changed("name-servers") && len(quantity.SplitList(c.NameServers)) > 1 {
		return fmt.Errorf("%s acts on one node, and context %s has several (%s): give --context %[2]s --name-servers "+
			"with the node's address", cmd.CommandPath(), f.context, c.NameServers)
	}
	if f.OneNode && !flags.Changed("context") && !isLocal(c.NameServers) {
		return fmt.Errorf("%s acts on one node, and the current context %s names %s, which may be another machine: "+
			"give --context %[2]s, and --name-servers with the node's address", cmd.CommandPath(), f.context,
			c.NameServers)
	}
	if !flags.Changed("credentials") {
		f.credentials.saved.AccessKey, f.credentials.saved.SecretKey = c.AccessKey, c.SecretKey
	}
	for name, value := range map[string]string{
		"name-servers": c.NameServers,
		"tls-ca":       c.TLSCA,
		"tls-cert":     c.TLSCert,
		"tls-key":      c.TLSKey,
	} {
		if value != "" && !flags.Changed(name) {
			err = errors.Join(err, flags.Set(name, value))
		}
	}
	return err
}

// isLocal reports whether an address is certain to be on this machine.
func isLocal(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}

func completeContexts(_ *cobra.Command, _ []string, text string) ([]string, cobra.ShellCompDirective) {
	file, err := readContexts()
	if err != nil {
		return nil, cobra.ShellCompDirectiveError
	}
	return slices.DeleteFunc(file.names(), func(name string) bool { return !strings.HasPrefix(name, text) }),
		cobra.ShellCompDirectiveNoFileComp
}
