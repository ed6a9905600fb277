package cli

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"

	"raftmq/cmd/raftmq/setting"
	"raftmq/transport/client"
	"raftmq/transport/tlsconn"

	"github.com/spf13/cobra"
)

// TLS are the flags of commands that connect to nodes with TLS.
type TLS struct{ authorities, certificate, key string }

// Register adds the flags to a command.
func (t *TLS) Register(cmd *cobra.Command) {
	cmd.Flags().StringVar(&t.authorities, "tls-ca", "",
		"connect with TLS to nodes whose certificate authority (CA) is in this PEM `file`")
	cmd.Flags().StringVar(&t.certificate, "tls-cert", "",
		"PEM `file` with a client certificate, for nodes that require mutual TLS")
	cmd.Flags().StringVar(&t.key, "tls-key", "", "PEM `file` with the private key of --tls-cert")
}

// Use has the command's connections use TLS if the flag is given. It changes the command's context.
func (t *TLS) Use(cmd *cobra.Command) error {
	if t.authorities == "" {
		const needsCA = "needs --tls-ca, which turns TLS on: give that flag too"
		if t.certificate != "" {
			return setting.FlagError("tls-cert", t.certificate, needsCA)
		}
		if t.key != "" {
			return setting.FlagError("tls-key", t.key, needsCA)
		}
		return nil
	}
	if t.certificate != "" && t.key == "" {
		return setting.FlagError("tls-cert", t.certificate, "needs --tls-key: give that flag too")
	}
	if t.key != "" && t.certificate == "" {
		return setting.FlagError("tls-key", t.key, "needs --tls-cert: give that flag too")
	}
	dialer, err := tlsconn.ReloadingDialer(tlsconn.Files{
		Names:       []string{t.authorities, t.certificate, t.key},
		Authorities: t.loadAuthorities,
		Identity:    t.loadIdentity,
	})
	if err != nil {
		return err
	}
	options := client.OptionsOf(cmd.Context())
	options.TLS = dialer
	cmd.SetContext(client.With(cmd.Context(), options))
	return nil
}

func (t TLS) loadIdentity() ([]tls.Certificate, error) {
	if t.certificate == "" {
		return nil, nil
	}
	pair, err := tls.LoadX509KeyPair(t.certificate, t.key)
	if err != nil {
		return nil, setting.WrapFlagError("tls-cert", t.certificate,
			fmt.Errorf("cannot be used with --tls-key: %w", withPathAdvice(err)))
	}
	return []tls.Certificate{pair}, nil
}

func (t TLS) loadAuthorities() (*x509.CertPool, error) {
	data, err := os.ReadFile(t.authorities)
	if err != nil {
		return nil, setting.WrapFlagError("tls-ca", t.authorities, setting.FileProblem(err))
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(data) {
		return nil, setting.FlagError("tls-ca", t.authorities, "has no certificate in PEM format")
	}
	return roots, nil
}
