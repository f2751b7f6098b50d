package sasl

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"fmt"
	"hash"
	"strconv"
	"strings"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// Mechanism is the registered name of a SASL mechanism.
type Mechanism string

// The supported mechanisms.
const (
	Plain       Mechanism = "PLAIN"
	ScramSHA256 Mechanism = "SCRAM-SHA-256"
	ScramSHA512 Mechanism = "SCRAM-SHA-512"
	OAuthBearer Mechanism = "OAUTHBEARER"
)

// UserKind is the entity kind of users. A user has one setting per SCRAM mechanism; see docs/internals/format/users.md.
const UserKind = metadatapb.EntityKind_ENTITY_KIND_USER

// Limits of a credential. Those of the iteration count are Kafka's.
const (
	MinIterations = 4096
	MaxIterations = 16384
	maxSaltBytes  = 1024
)

func (m Mechanism) newHash() hash.Hash {
	if m == ScramSHA512 {
		return sha512.New()
	}
	return sha256.New()
}

func (m Mechanism) mac(key []byte, text string) []byte {
	mac := hmac.New(m.newHash, key)
	mac.Write([]byte(text))
	return mac.Sum(nil)
}

// Credential is what a server stores to verify a password (RFC 5802).
type Credential struct {
	Mechanism                  Mechanism
	Iterations                 int
	Salt, StoredKey, ServerKey []byte
}

// NewCredential derives a credential of a SCRAM mechanism from a salted password.
func NewCredential(m Mechanism, iterations int, salt, saltedPassword []byte) (Credential, error) {
	h := m.newHash()
	h.Write(m.mac(saltedPassword, "Client Key"))
	c := Credential{m, iterations, salt, h.Sum(nil), m.mac(saltedPassword, "Server Key")}
	if len(saltedPassword) != h.Size() {
		return c, fmt.Errorf("the salted password has %d bytes; %s needs %d", len(saltedPassword), m, h.Size())
	}
	return c, c.validate()
}

// hashPassword is NewCredential for a clear password. It takes milliseconds of CPU time.
func hashPassword(m Mechanism, iterations int, salt []byte, password string) (Credential, error) {
	salted, err := pbkdf2.Key(m.newHash, password, salt, iterations, m.newHash().Size())
	if err != nil {
		return Credential{}, fmt.Errorf("hash the password: %w", err)
	}
	return NewCredential(m, iterations, salt, salted)
}

func (c Credential) validate() error {
	switch size := c.Mechanism.newHash().Size(); {
	case c.Iterations < MinIterations || c.Iterations > MaxIterations:
		return fmt.Errorf("%d iterations: must be between %d and %d", c.Iterations, MinIterations, MaxIterations)
	case len(c.Salt) == 0 || len(c.Salt) > maxSaltBytes:
		return fmt.Errorf("the salt has %d bytes: must be between 1 and %d", len(c.Salt), maxSaltBytes)
	case len(c.StoredKey) != size || len(c.ServerKey) != size:
		return fmt.Errorf("the keys of %s must have %d bytes", c.Mechanism, size)
	}
	return nil
}

// Setting returns the credential as a setting of its user, in the notation of RFC 5803.
func (c Credential) Setting() metadata.Config {
	encode := base64.StdEncoding.EncodeToString
	return metadata.Config{
		Key:   string(c.Mechanism),
		Value: fmt.Sprintf("%d:%s$%s:%s", c.Iterations, encode(c.Salt), encode(c.StoredKey), encode(c.ServerKey)),
	}
}

// Credentials returns the credentials among a user's settings. It skips settings that it cannot parse.
func Credentials(settings []metadata.Config) (list []Credential) {
	for _, setting := range settings {
		if c, ok := parseCredential(setting); ok {
			list = append(list, c)
		}
	}
	return list
}

func parseCredential(setting metadata.Config) (Credential, bool) {
	c := Credential{Mechanism: Mechanism(setting.Key)}
	factors, keys, _ := strings.Cut(setting.Value, "$")
	iterations, salt, _ := strings.Cut(factors, ":")
	stored, server, _ := strings.Cut(keys, ":")
	// A malformed field fails the comparison with the canonical form.
	c.Iterations, _ = strconv.Atoi(iterations)
	c.Salt, _ = base64.StdEncoding.DecodeString(salt)
	c.StoredKey, _ = base64.StdEncoding.DecodeString(stored)
	c.ServerKey, _ = base64.StdEncoding.DecodeString(server)
	isScram := c.Mechanism == ScramSHA256 || c.Mechanism == ScramSHA512
	return c, isScram && c.validate() == nil && c.Setting() == setting
}
