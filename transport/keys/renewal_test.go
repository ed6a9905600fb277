package keys

import (
	"bytes"
	"crypto/tls"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"
)

func TestARunningNodeRefusesTheCertificateOfAnotherNode(t *testing.T) {
	all := folders(t, "n1", "n2")
	own := all["n1"]
	if err := own.BindToNode("n1", "127.0.0.1"); err != nil {
		t.Fatal(err)
	}
	var log bytes.Buffer
	logger := hclog.New(&hclog.LoggerOptions{Output: &log})
	w := NewWatcher(own, tls.NoClientCert, logger, func(*Folder) error { return nil })
	for _, from := range []string{"n2", "n1"} {
		for _, name := range []string{"node.pem", "node-key.pem"} {
			if err := os.WriteFile(filepath.Join(own.Dir, name), all[from].files[name], 0o600); err != nil {
				t.Fatal(err)
			}
		}
		w.Check()
		shown := w.Dial("127.0.0.1").Certificates[0].Leaf.Subject.CommonName
		if shown != "n1" || w.Failing() != (from == "n2") {
			t.Errorf("with the files of %s, the node shows the certificate of %s, and Failing is %t",
				from, shown, w.Failing())
		}
	}
	if !bytes.Contains(log.Bytes(), []byte("node.pem is the certificate of node n2, not of n1")) {
		t.Errorf("the log does not name the mistake: %s", &log)
	}
}
