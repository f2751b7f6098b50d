package sasl

import (
	"encoding/hex"
	"errors"
	"fmt"

	"github.com/xdg-go/scram"

	"github.com/weirmq/weir/internal/host"
)

// maxScramBytes bounds a message, because the exchange keeps copies of it before the client is authenticated.
const maxScramBytes = 4 << 10

// startScram begins an exchange of RFC 5802, without channel binding.
func (a *Authenticator) startScram(m Mechanism) Exchange {
	var mismatch error
	server, _ := scram.HashGeneratorFcn(m.newHash).NewServer(func(user string) (scram.StoredCredentials, error) {
		var c Credential
		c, mismatch = a.credential(m, user)
		factors := scram.KeyFactors{Salt: string(c.Salt), Iters: c.Iterations}
		return scram.StoredCredentials{KeyFactors: factors, StoredKey: c.StoredKey, ServerKey: c.ServerKey}, nil
	}) // it never fails
	conversation := server.WithNonceGenerator(a.nonce).NewConversation()
	return func(_ *host.Scope, message []byte) ([]byte, *Session, error) {
		if len(message) > maxScramBytes {
			return nil, nil, fmt.Errorf("SCRAM message of %d bytes; the limit is %d", len(message), maxScramBytes)
		}
		response, err := conversation.Step(string(message))
		switch as := conversation.AuthzID(); {
		case response == scram.ErrInvalidProof:
			return nil, nil, mismatch
		case err != nil: // its text quotes the message
			return nil, nil, errors.New("invalid SCRAM message (librdkafka needs version 2.6.1 or later)")
		case as != "" && as != conversation.Username():
			return nil, nil, errAuthorizationID
		case conversation.Valid():
			return []byte(response), &Session{conversation.Username(), a.cfg.MaxSession}, nil
		}
		return []byte(response), nil, nil
	}
}

func (a *Authenticator) nonce() string {
	var random [16]byte
	a.h.Secret(random[:])
	return hex.EncodeToString(random[:])
}
