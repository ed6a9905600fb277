package accesstool

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"raftmq/cmd/raftmq/result"
	"raftmq/transport/client"
	"raftmq/transport/keys"
	"raftmq/transport/remoting"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"
)

// secretFlags say where a user's secret comes from and where it goes: never by the command line, which others can read.
type secretFlags struct{ file, output string }

func (s *secretFlags) register(cmd *cobra.Command, otherwise string) {
	cmd.Flags().StringVar(&s.file, "secret-file", "", "read the secret key from this `file`, which has it alone or "+
		"is a tools.yml; - for standard input ("+otherwise+")")
	cmd.Flags().StringVar(&s.output, "output", "", "write both keys to this `file`, which only you can read, instead "+
		"of printing them; it may be the file of --credentials")
}

// read returns the secret in the file, "" without one.
func (s *secretFlags) read(cmd *cobra.Command) (string, error) {
	if s.file == "" {
		return "", nil
	}
	var text []byte
	var err error
	if s.file == "-" {
		text, err = io.ReadAll(cmd.InOrStdin())
	} else {
		text, err = os.ReadFile(s.file)
	}
	secret := strings.TrimSpace(strings.TrimPrefix(string(text), "\ufeff"))
	if both, notYAML := keys.ParseCredentials(text); notYAML == nil {
		secret = both.SecretKey
	}
	switch {
	case err != nil:
	case secret == "":
		err = errors.New("it is empty")
	case strings.Contains(secret, "\n"):
		err = errors.New("it has several lines; allowed: the secret key alone, or a tools.yml")
	default:
		return secret, nil
	}
	return "", fmt.Errorf("--secret-file: %w", err)
}

// hand makes a change of a user and hands its keys out: into the file of --output, or printed if show is set. The file
// is written beside its place before the change, so that neither the old nor the new secret can get lost.
func (s *secretFlags) hand(
	cmd *cobra.Command, u remoting.UserInfo, show, asJSON bool, done string, change func() error,
) error {
	keys, out := credentials{u.Username, u.Password}, cmd.OutOrStdout()
	if s.output == "" {
		if err := change(); err != nil {
			return err
		}
		if show {
			return keys.write(out, asJSON)
		}
		return result.Wrote(fmt.Fprintf(out, "user %s was %s\n", u.Username, done))
	}
	next, err := keys.save(s.output)
	if err != nil {
		return fmt.Errorf("--output: %w", err)
	}
	if err := change(); err != nil {
		var refused *client.ResponseError
		if errors.As(err, &refused) && refused.Code == remoting.ResponseInvalidParameter {
			return errors.Join(err, os.Remove(next))
		}
		return fmt.Errorf("%w; %s is unchanged; in case the change was made after all, its keys are in %s", err,
			s.output, next)
	}
	if err := os.Rename(next, s.output); err != nil {
		return fmt.Errorf("user %s was %s, and its keys are in %s: %w", u.Username, done, next, err)
	}
	if asJSON {
		return result.WriteJSON(out, map[string]string{"accessKey": u.Username, "file": s.output})
	}
	return result.Wrote(fmt.Fprintf(out, "user %s was %s; its keys are in %s\n", u.Username, done, s.output))
}

// credentials are what a client needs, in the form of RocketMQ's tools.yml.
type credentials struct {
	AccessKey string `json:"accessKey" yaml:"accessKey"`
	SecretKey string `json:"secretKey" yaml:"secretKey"`
}

func (c credentials) write(out io.Writer, asJSON bool) error {
	if asJSON {
		return result.WriteJSON(out, c)
	}
	text, err := yaml.Marshal(c)
	if err != nil {
		return err
	}
	return result.Wrote(out.Write(text))
}

// save writes the credentials to a new file beside path, and returns its name.
func (c credentials) save(path string) (string, error) {
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".new-*")
	if err != nil {
		return "", err
	}
	if err := errors.Join(c.write(f, false), f.Sync(), f.Close()); err != nil {
		return "", errors.Join(err, os.Remove(f.Name()))
	}
	return f.Name(), nil
}
