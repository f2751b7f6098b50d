package tlsnet

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/internal/observe/failing"
)

// reloadInterval is how often, at most, a handshake checks the files for changes.
const reloadInterval = time.Second

// pathEchoMax is the longest path that an error repeats.
const pathEchoMax = 150

// Files names PEM files. Cert and Key go together, and may be the same file.
type Files struct {
	Cert string // the certificate, followed by its intermediates; "" = none
	Key  string // its unencrypted private key
	CA   string // the CAs that peers are verified against; "" = the system's, for clients only
}

// Credentials holds the last valid contents of Files. It is safe for concurrent use.
type Credentials struct {
	files   Files
	log     *slog.Logger
	current atomic.Pointer[material]

	mu        sync.Mutex // held while reloading
	checked   time.Time
	lastError string    // the last reload error that was logged
	warned    time.Time // when the certificate's expiry was last warned of
}

// material is one version of the files.
type material struct {
	certPEM, keyPEM, caPEM []byte

	cert  *tls.Certificate // nil without Files.Cert
	cas   []*x509.Certificate
	roots *x509.CertPool // nil without Files.CA
}

// Load reads the files and refuses a certificate that is expired or not yet valid. log receives the outcome of later
// reloads, and may be nil.
func Load(files Files, log *slog.Logger) (*Credentials, error) {
	if (files.Cert == "") != (files.Key == "") {
		return nil, errors.New("a TLS certificate and its key must be set together")
	}
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	c := &Credentials{files: files, log: log, checked: time.Now()}
	m, err := files.read()
	if err == nil {
		err = m.parse(files)
	}
	if err != nil {
		return nil, err
	}
	c.current.Store(m)
	return c, nil
}

// Reload reads the files now. If they are invalid, the previous contents stay in use and the error is logged once.
// Handshakes reload by themselves.
func (c *Credentials) Reload() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reloadLocked()
}

// reloadLocked reads the files, and uses them if they have changed and are valid. It compares contents and not
// modification times, because a Kubernetes secret update swaps a symlink and a copy may keep the mtime.
func (c *Credentials) reloadLocked() {
	c.checked = time.Now()
	defer c.warnExpiryLocked()
	task := failing.TLSReload.For(cmp.Or(c.files.Cert, c.files.CA)).UntilSuccess()
	m, err := c.files.read()
	if err == nil && m.equal(c.current.Load()) {
		task.Report(c.log, nil)
		c.lastError = ""
		return
	}
	if err == nil {
		err = m.parse(c.files)
	}
	task.Report(c.log, err)
	if err == nil {
		c.lastError = ""
		c.current.Store(m)
		c.log.Info("reloaded the TLS files", "certificate", c.files.Cert, "ca", c.files.CA)
	} else if err.Error() != c.lastError {
		c.lastError = err.Error()
		c.log.Warn("cannot reload the TLS files; the previous ones stay in use", "error", c.lastError)
	}
}

// warnExpiryLocked logs at most hourly once the certificate is in the last tenth of its validity period.
func (c *Credentials) warnExpiryLocked() {
	cert := c.current.Load().cert
	if cert == nil || time.Since(c.warned) < time.Hour {
		return
	}
	if leaf := cert.Leaf; time.Until(leaf.NotAfter) < leaf.NotAfter.Sub(leaf.NotBefore)/10 {
		c.warned = time.Now()
		c.log.Warn("renew the TLS certificate; new connections fail once it has expired",
			"certificate", c.files.Cert, "expiry", leaf.NotAfter.Format(time.RFC3339))
	}
}

// fresh returns the current material, after a reload if one is due and none is running.
func (c *Credentials) fresh() *material {
	if c.mu.TryLock() {
		if time.Since(c.checked) >= reloadInterval {
			c.reloadLocked()
		}
		c.mu.Unlock()
	}
	return c.current.Load()
}

// Certificate returns the certificate in use, or nil if there is none.
func (c *Credentials) Certificate() *x509.Certificate {
	if m := c.fresh(); m.cert != nil {
		return m.cert.Leaf
	}
	return nil
}

// CAs returns the certificates of the CA file. The caller must not change them.
func (c *Credentials) CAs() []*x509.Certificate { return c.fresh().cas }

func (f Files) read() (*material, error) {
	var m material
	for _, file := range []struct {
		what, path string
		into       *[]byte
	}{{"certificate", f.Cert, &m.certPEM}, {"key", f.Key, &m.keyPEM}, {"CA", f.CA, &m.caPEM}} {
		if file.path == "" {
			continue
		}
		if strings.Contains(file.path, "-----BEGIN") { // the error below would print the key
			return nil, fmt.Errorf("the TLS %s setting holds PEM data; set it to the path of a file", file.what)
		}
		var err error
		if *file.into, err = os.ReadFile(file.path); err != nil {
			if len(file.path) > pathEchoMax { // more likely a key in base64 than a path
				err = errors.Unwrap(err)
			}
			return nil, fmt.Errorf("read the TLS %s: %w", file.what, err)
		}
	}
	return &m, nil
}

func (m *material) equal(o *material) bool {
	return bytes.Equal(m.certPEM, o.certPEM) && bytes.Equal(m.keyPEM, o.keyPEM) && bytes.Equal(m.caPEM, o.caPEM)
}

func (m *material) parse(f Files) (err error) {
	if f.CA != "" {
		if m.cas, err = parseCertificates(m.caPEM); err != nil {
			return fmt.Errorf("TLS CA %s: %w", f.CA, err)
		}
		m.roots = x509.NewCertPool()
		for _, ca := range m.cas {
			m.roots.AddCert(ca)
		}
	}
	if f.Cert == "" {
		return nil
	}
	chain, err := parseCertificates(m.certPEM)
	if err != nil {
		return fmt.Errorf("TLS certificate %s: %w", f.Cert, err)
	}
	if bytes.Contains(m.keyPEM, []byte("BEGIN ENCRYPTED")) || bytes.Contains(m.keyPEM, []byte("4,ENCRYPTED")) {
		return fmt.Errorf("TLS key %s is encrypted; decrypt it with openssl pkey", f.Key)
	}
	pair, err := tls.X509KeyPair(m.certPEM, m.keyPEM)
	if err != nil {
		return fmt.Errorf("TLS certificate %s with key %s: %w", f.Cert, f.Key, err)
	}
	pair.Leaf, m.cert = chain[0], &pair
	switch now := time.Now(); {
	case now.After(pair.Leaf.NotAfter):
		return fmt.Errorf("TLS certificate %s expired at %s; renew it", f.Cert, pair.Leaf.NotAfter.Format(time.RFC3339))
	case now.Before(pair.Leaf.NotBefore):
		return fmt.Errorf("TLS certificate %s is not valid before %s; check this machine's clock",
			f.Cert, pair.Leaf.NotBefore.Format(time.RFC3339))
	}
	return nil
}

// parseCertificates refuses a truncated file, which would silently lose a CA or an intermediate.
func parseCertificates(data []byte) ([]*x509.Certificate, error) {
	var list []*x509.Certificate
	block, rest := pem.Decode(data)
	for ; block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("certificate %d: %w", len(list)+1, err)
		}
		list = append(list, cert)
	}
	if bytes.Contains(rest, []byte("-----")) {
		return nil, errors.New("the last PEM block is truncated or corrupt")
	}
	if len(list) == 0 {
		return nil, errors.New("no PEM certificate found; convert DER, PKCS#12 and JKS files to PEM")
	}
	return list, nil
}
