package tlsnet

import (
	"crypto/x509"
	"encoding/asn1"
	"encoding/hex"
	"slices"
	"strings"
)

// keywords are the attribute types that RFC 2253 names. All others are written as an OID and hexadecimal DER.
var keywords = map[string]string{
	"2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "STREET", "2.5.4.10": "O",
	"2.5.4.11": "OU", "0.9.2342.19200300.100.1.25": "DC", "0.9.2342.19200300.100.1.1": "UID",
}

type attribute struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// attributeSET is one relative distinguished name. The suffix makes encoding/asn1 read a SET.
type attributeSET []attribute

// Subject returns the certificate's subject as Java's X500Principal.getName does, which is Kafka's principal name.
// pkix.Name.String differs: it reorders attributes and lacks DC and UID.
func Subject(cert *x509.Certificate) string {
	var rdns []attributeSET
	if _, err := asn1.Unmarshal(cert.RawSubject, &rdns); err != nil {
		return cert.Subject.String()
	}
	var names []string
	for _, rdn := range slices.Backward(rdns) {
		var values []string
		for _, a := range rdn {
			values = append(values, a.String())
		}
		names = append(names, strings.Join(values, "+"))
	}
	return strings.Join(names, ",")
}

func (a attribute) String() string {
	keyword, named := keywords[a.Type.String()]
	if !named {
		keyword = a.Type.String()
	}
	var value string
	if _, err := asn1.Unmarshal(a.Value.FullBytes, &value); err != nil || !named {
		return keyword + "=#" + hex.EncodeToString(a.Value.FullBytes)
	}
	first, end := len(value)-len(strings.TrimLeft(value, " \r")), len(strings.TrimRight(value, " \r"))
	out := []byte(keyword + "=")
	for i, b := range []byte(value) {
		switch {
		case b == 0:
			out = append(out, `\00`...)
		case i < first || i >= end || strings.IndexByte(`,=+<>#;"\`, b) >= 0:
			out = append(out, '\\', b)
		default:
			out = append(out, b)
		}
	}
	return string(out)
}
