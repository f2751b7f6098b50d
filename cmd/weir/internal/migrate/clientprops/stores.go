package clientprops

import (
	"bytes"
	"cmp"
	"crypto/sha1"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/pavlo-v-chernykh/keystore-go/v4"
	"github.com/youmark/pkcs8"
	"software.sslmate.com/src/go-pkcs12"
)

// contents are what a trust store or a key store holds.
type contents struct {
	certificates []*x509.Certificate // a key's own certificate comes first
	key          []byte              // unencrypted DER
	unreadable   error               // why a certificate was left out
}

// opener opens stores. It tells their format from their bytes, as Java does for JKS and PKCS12.
type opener struct {
	storePassword, keyPassword string
	wantKey                    bool
}

// readTrust returns the trusted CAs, or nil for those of the system.
func readTrust(f file) (*x509.CertPool, error) {
	if _, err := f.take("ssl.truststore.type").oneOf("JKS", "PKCS12", "PEM"); err != nil {
		return nil, err
	}
	o := opener{storePassword: f.take("ssl.truststore.password").value}
	store := f.take("ssl.truststore.location", "ssl.truststore.certificates", "ssl.ca.location", "ssl.ca.pem")
	if store.value == "" || store.key == "ssl.ca.location" && store.value == "probe" {
		return nil, nil
	}
	found, err := o.open(store)
	if err != nil {
		return nil, store.fail(err)
	}
	// Bundles of public CAs have certificates that Java accepts and Go does not. Trusting fewer CAs is safe.
	if len(found.certificates) == 0 {
		return nil, store.fail(cmp.Or(found.unreadable, errors.New("holds no certificate")))
	}
	return poolOf(found.certificates), nil
}

// readIdentity returns the client's certificate, which is empty if the file names none.
func readIdentity(f file) (tls.Certificate, error) {
	if _, err := f.take("ssl.keystore.type").oneOf("JKS", "PKCS12", "PEM"); err != nil {
		return tls.Certificate{}, err
	}
	o := opener{storePassword: f.take("ssl.keystore.password").value, wantKey: true}
	o.keyPassword = cmp.Or(f.take("ssl.key.password").value, o.storePassword)
	var chain, key []byte
	var last setting
	for _, store := range []setting{
		f.take("ssl.keystore.location"),
		f.take("ssl.keystore.certificate.chain", "ssl.certificate.location", "ssl.certificate.pem"),
		f.take("ssl.keystore.key", "ssl.key.location", "ssl.key.pem"),
	} {
		if store.value == "" {
			continue
		}
		last = store
		found, err := o.open(store)
		if err := cmp.Or(err, found.unreadable); err != nil {
			return tls.Certificate{}, store.fail(err)
		}
		if chain == nil { // one file may be named for both the certificate and the key
			for _, certificate := range found.certificates {
				chain = append(chain, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate.Raw})...)
			}
		}
		if found.key != nil {
			key = pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: found.key})
		}
	}
	if !last.present() {
		return tls.Certificate{}, nil
	}
	if chain == nil || key == nil {
		return tls.Certificate{}, last.refuse("the client needs both a certificate and its private key")
	}
	identity, err := tls.X509KeyPair(chain, key)
	if err != nil {
		return tls.Certificate{}, last.fail(err)
	}
	return identity, nil
}

const (
	jksMagic = "\xfe\xed\xfe\xed"
	pemBegin = "-----BEGIN "
)

func (o opener) open(store setting) (contents, error) {
	if !strings.HasSuffix(store.key, ".location") {
		return o.openPEM([]byte(store.value))
	}
	if strings.Contains(store.value, pemBegin) { // the error of a failed open would print it
		return contents{}, errors.New("takes the path of a file, not its content")
	}
	data, err := readLocation(store.value)
	switch {
	case err != nil:
		return contents{}, err
	case bytes.HasPrefix(data, []byte(jksMagic)):
		return o.openJKS(data)
	case bytes.Contains(data, []byte(pemBegin)):
		return o.openPEM(data)
	}
	return o.openPKCS12(data)
}

// readLocation reads a file, or all files of a directory, which librdkafka accepts for CAs.
func readLocation(path string) ([]byte, error) {
	entries, err := os.ReadDir(path)
	if err != nil {
		return readFile(path)
	}
	var all []byte
	for _, entry := range entries {
		data, err := readFile(filepath.Join(path, entry.Name()))
		if err == nil && bytes.Contains(data, []byte(pemBegin)) { // such directories also hold other entries
			all = append(all, data...)
		}
	}
	return all, nil
}

// pemBlock is more lenient than package pem, because a block in a properties file has lost its line breaks.
var pemBlock = regexp.MustCompile(`(?s)-----BEGIN ([A-Z0-9 ]+)-----(.*?)-----END`)

func (o opener) openPEM(data []byte) (contents, error) {
	var found contents
	for _, block := range pemBlock.FindAllStringSubmatch(string(data), -1) {
		kind := block[1]
		if strings.Contains(block[2], "Proc-Type") {
			return found, errors.New("the key has OpenSSL's legacy encryption; convert it with openssl pkcs8 -topk8")
		}
		der, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(block[2]), ""))
		switch {
		case err != nil:
		case kind == "CERTIFICATE":
			found.add(der)
		case kind == "ENCRYPTED PRIVATE KEY" && o.wantKey:
			found.key, err = o.decrypt(der)
		case strings.HasSuffix(kind, "PRIVATE KEY"):
			found.key = der
		}
		if err != nil {
			return found, fmt.Errorf("read the PEM block %s: %w", kind, err)
		}
	}
	return found, nil
}

func (c *contents) add(der []byte) {
	certificate, err := x509.ParseCertificate(der)
	if err != nil {
		c.unreadable = err
		return
	}
	c.certificates = append(c.certificates, certificate)
}

func (o opener) decrypt(der []byte) ([]byte, error) {
	if o.keyPassword == "" {
		return nil, errors.New("set ssl.key.password")
	}
	key, err := pkcs8.ParsePKCS8PrivateKey(der, []byte(o.keyPassword))
	if err != nil {
		return nil, fmt.Errorf("%w; check ssl.key.password, or convert the key with openssl pkcs8 -topk8 -v2 aes256", err)
	}
	return x509.MarshalPKCS8PrivateKey(key)
}

// withoutJKSPassword returns a JKS store whose password is empty. The password only guards a checksum at the end of
// the file. Java skips that if it is given no password, but the library cannot.
func withoutJKSPassword(data []byte) []byte {
	const salt = "Mighty Aphrodite" // fixed by the format
	entries := data[:max(0, len(data)-sha1.Size)]
	checksum := sha1.Sum(slices.Concat([]byte(salt), entries))
	return slices.Concat(entries, checksum[:])
}

func (o opener) openJKS(data []byte) (contents, error) {
	if o.storePassword == "" {
		data = withoutJKSPassword(data)
	}
	store := keystore.New(keystore.WithOrderedAliases())
	if err := store.Load(bytes.NewReader(data), []byte(o.storePassword)); err != nil {
		return contents{}, fmt.Errorf("open the JKS store: %w; check its password", err)
	}
	var found contents
	for _, alias := range store.Aliases() {
		var certificates []keystore.Certificate
		switch isKey := store.IsPrivateKeyEntry(alias); {
		case o.wantKey && !isKey:
		case o.wantKey && found.key != nil:
			return found, errors.New("the store holds several private keys; make one that holds only the client's")
		case o.wantKey:
			entry, err := store.GetPrivateKeyEntry(alias, []byte(o.keyPassword))
			if err != nil {
				return found, fmt.Errorf("%w; check ssl.key.password", err)
			}
			found.key = entry.PrivateKey
			certificates = entry.CertificateChain
		case isKey: // Java trusts a key's own certificate, but not its issuers
			chain, _ := store.GetPrivateKeyEntryCertificateChain(alias) // fails only for another kind of entry
			certificates = chain[:min(1, len(chain))]
		default:
			entry, _ := store.GetTrustedCertificateEntry(alias) // likewise
			certificates = []keystore.Certificate{entry.Certificate}
		}
		for _, certificate := range certificates {
			found.add(certificate.Content)
		}
	}
	return found, nil
}

func (o opener) openPKCS12(data []byte) (contents, error) {
	key, leaf, others, err := pkcs12.DecodeChain(data, o.storePassword)
	if err == nil {
		der, err := x509.MarshalPKCS8PrivateKey(key)
		return contents{certificates: chainOf(leaf, others, !o.wantKey), key: der}, err
	}
	var found contents
	if !o.wantKey {
		found.certificates, err = pkcs12.DecodeTrustStore(data, o.storePassword)
	}
	switch {
	case errors.Is(err, pkcs12.ErrIncorrectPassword):
		return found, errors.New("the password of the PKCS12 store is wrong or missing")
	case err != nil:
		return found, fmt.Errorf("the file is neither PEM nor JKS, and does not open as PKCS12: %w", err)
	}
	return found, nil
}

// chainOf returns leaf and its issuers, or all the certificates. A key store often holds its CA a second time, as a
// trusted entry, and a broker may refuse a chain that repeats it.
func chainOf(leaf *x509.Certificate, others []*x509.Certificate, all bool) []*x509.Certificate {
	chain := []*x509.Certificate{leaf}
	for _, next := range others {
		last := chain[len(chain)-1]
		if all || bytes.Equal(last.RawIssuer, next.RawSubject) && !next.Equal(last) {
			chain = append(chain, next)
		}
	}
	return chain
}
