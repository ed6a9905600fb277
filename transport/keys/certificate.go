package keys

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"
)

// Verify reports why a chain of certificates, as a peer sends it, is no node's. A node's
// certificate is signed by one of the authorities and is a server's: an authority may sign clients
// as well.
func (f *Folder) Verify(chain [][]byte, now time.Time) error {
	certificates := make([]*x509.Certificate, len(chain))
	for i, der := range chain {
		var err error
		if certificates[i], err = x509.ParseCertificate(der); err != nil {
			return err
		}
	}
	return f.verify(certificates, now)
}

func (f *Folder) verify(chain []*x509.Certificate, now time.Time) error {
	_, err := f.paths(chain, now)
	return err
}

// paths returns the ways from a node's certificate to one of the authorities.
func (f *Folder) paths(chain []*x509.Certificate, now time.Time) ([][]*x509.Certificate, error) {
	if len(chain) == 0 {
		return nil, errors.New("there is no certificate")
	}
	between := x509.NewCertPool()
	for _, c := range chain[1:] {
		between.AddCert(c)
	}
	return chain[0].Verify(x509.VerifyOptions{
		Roots:         f.Authorities,
		Intermediates: between,
		CurrentTime:   now,
		KeyUsages:     []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	})
}

// ends returns until when some path from the node's own certificate, which has been verified, to an authority is valid.
func (f *Folder) ends(now time.Time) (last time.Time) {
	chain, _ := x509.ParseCertificates(slices.Concat(f.Certificate.Certificate...))
	paths, _ := f.paths(chain, now)
	for _, path := range paths {
		first := slices.MinFunc(path, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
		if first.NotAfter.After(last) {
			last = first.NotAfter
		}
	}
	return last
}

// CertificateEnds returns Folder.Ends of the folder in use, and the zero time for a nil Keyring.
func (k *Keyring) CertificateEnds() time.Time {
	if k == nil {
		return time.Time{}
	}
	return k.Folder().Ends
}

// Names reports whether a certificate is that of a node: the node's id is its common name or one of its DNS names.
func Names(c *x509.Certificate, nodeID string) bool {
	return nodeID != "" && (c.Subject.CommonName == nodeID || slices.Contains(c.DNSNames, nodeID))
}

// CheckNode reports why this folder is not that of a node which others reach under the hosts.
func (f *Folder) CheckNode(nodeID string, hosts ...string) error {
	leaf := f.Certificate.Leaf
	if !Names(leaf, nodeID) {
		return fmt.Errorf("%s is the certificate of node %s, not of %s", certificateFile, leaf.Subject.CommonName,
			nodeID)
	}
	for _, host := range hosts {
		if err := leaf.VerifyHostname(host); err != nil {
			return fmt.Errorf("%s does not name %s, where clients and other nodes reach this node", certificateFile,
				host)
		}
	}
	return nil
}

// BindToNode is CheckNode. A Watcher that begins with this folder makes the same check of each later content.
func (f *Folder) BindToNode(nodeID string, hosts ...string) error {
	f.checkNode = func(content *Folder) error { return content.CheckNode(nodeID, hosts...) }
	return f.checkNode(f)
}

func readCertificate(dir string) (*x509.Certificate, error) {
	path := filepath.Join(dir, certificateFile)
	data, err := readFile(path, true)
	if err != nil {
		return nil, err
	}
	block, _ := pem.Decode(data)
	if block == nil {
		return nil, fmt.Errorf("%s is not in PEM format", path)
	}
	return x509.ParseCertificate(block.Bytes)
}
