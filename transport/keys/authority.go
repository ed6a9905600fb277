package keys

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"time"

	"raftmq/commitlog/platform"
)

// authorityKeyFile is beside the nodes' folders and in none of them: with it one can make certificates for new nodes.
const authorityKeyFile = "ca-key.pem"

const (
	authorityLife   = 10 * 365 * 24 * time.Hour
	certificateLife = 2 * 365 * 24 * time.Hour
	// clockError is how far the clocks of the machines may be behind the one that makes certificates.
	clockError = time.Hour
)

// authority signs nodes' certificates.
type authority struct {
	certificate *x509.Certificate
	key         crypto.Signer
}

func newAuthority(now time.Time) (*authority, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		Subject:               pkix.Name{CommonName: "RaftMQ cluster authority"},
		NotBefore:             now.Add(-clockError),
		NotAfter:              now.Add(authorityLife),
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
		BasicConstraintsValid: true,
		IsCA:                  true,
	}
	certificate, err := sign(template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	return &authority{certificate, key}, nil
}

// readAuthority reads the authority in the folder that Create made. Its certificate is the first one of ca.pem.
func readAuthority(dir string) (*authority, error) {
	keyPEM, err := readFile(filepath.Join(dir, authorityKeyFile), false)
	if err != nil {
		return nil, err
	}
	certPEM, err := readFile(filepath.Join(dir, authorityFile), true)
	if err != nil {
		return nil, err
	}
	keyBlock, _ := pem.Decode(keyPEM)
	certBlock, _ := pem.Decode(certPEM)
	if keyBlock == nil || certBlock == nil {
		return nil, fmt.Errorf("%s: %s or %s is not in PEM format", dir, authorityKeyFile, authorityFile)
	}
	certificate, err := x509.ParseCertificate(certBlock.Bytes)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Join(dir, authorityFile), err)
	}
	key, err := x509.ParsePKCS8PrivateKey(keyBlock.Bytes)
	signer, ok := key.(crypto.Signer)
	if err != nil || !ok {
		return nil, fmt.Errorf("%s is not a private key in PKCS #8 format", filepath.Join(dir, authorityKeyFile))
	}
	if public, ok := signer.Public().(interface{ Equal(crypto.PublicKey) bool }); !ok ||
		!public.Equal(certificate.PublicKey) {
		return nil, fmt.Errorf("%s: %s is not the key of the first certificate in %s", dir, authorityKeyFile,
			authorityFile)
	}
	return &authority{certificate, signer}, nil
}

// issue writes a new certificate and key for a node into its folder.
func (a *authority) issue(dir string, n Node, now time.Time) error {
	return a.write(dir, certificateFile, keyFile, n, now, x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth)
}

// write makes a certificate for some usages, and its key.
func (a *authority) write(
	dir, certificateFile, keyFile string, n Node, now time.Time, usages ...x509.ExtKeyUsage,
) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	template := &x509.Certificate{
		Subject:     pkix.Name{CommonName: n.ID},
		NotBefore:   now.Add(-clockError),
		NotAfter:    now.Add(certificateLife),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: usages,
	}
	if template.NotAfter.After(a.certificate.NotAfter) {
		template.NotAfter = a.certificate.NotAfter
	}
	for _, host := range n.Hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	certificate, err := sign(template, a.certificate, key.Public(), a.key)
	if err != nil {
		return fmt.Errorf("certificate of %s: %w", n.ID, err)
	}
	keyPEM, err := encodeKey(key)
	if err != nil {
		return err
	}
	return errors.Join(replaceFile(filepath.Join(dir, keyFile), keyPEM, 0o600),
		replaceFile(filepath.Join(dir, certificateFile), encodeCertificate(certificate), 0o644))
}

func sign(template, parent *x509.Certificate, public crypto.PublicKey, key crypto.Signer) (*x509.Certificate, error) {
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127))
	if err != nil {
		return nil, err
	}
	template.SerialNumber = serial
	der, err := x509.CreateCertificate(rand.Reader, template, parent, public, key)
	if err != nil {
		return nil, err
	}
	return x509.ParseCertificate(der)
}

func encodeCertificate(c *x509.Certificate) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})
}

func encodeKey(key crypto.Signer) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), nil
}

// replaceFile writes a file beside the old one, so that a reader finds either of them whole. The owner stays.
func replaceFile(path string, data []byte, mode os.FileMode) error {
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) // no such file once it is renamed
	if old, err := os.Lstat(path); err == nil {
		platform.InheritOwner(f, old)
	}
	_, err = f.Write(data)
	if err = errors.Join(err, f.Chmod(mode), f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return err
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
