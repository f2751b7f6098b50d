package access

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base32"
	"encoding/base64"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/weirmq/weir/broker/internal/access/sasl"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
)

// The format of access keys; see docs/internals/format/users.md.
const (
	keySetting     = "access-key:"
	keyIDPrefix    = "WEIR"
	keyRandomBytes = 10
	keyCheckChars  = 4
	keySecretBytes = 30
	// userKeysMax is ample for rotation, and keeps a command of UserChangesMax users below 1 MiB.
	userKeysMax = 10
)

var errUnknownKey = replica.Explain(ErrNoCredential, "the access key does not exist; weir user key list shows the keys")

// Key is what is stored of an access key, which is nothing secret.
type Key struct {
	ID            string
	CreatedMillis int64
}

// KeysOf returns the access keys among a user's settings.
func KeysOf(settings []metadata.Config) (keys []Key) {
	for _, setting := range settings {
		id, isKey := strings.CutPrefix(setting.Key, keySetting)
		created, err := strconv.ParseInt(setting.Value, 10, 64)
		if isKey && err == nil {
			keys = append(keys, Key{id, created})
		}
	}
	return keys
}

// Keys is the cluster's access keys, with which clients sign requests. Verifying a signature takes the secret itself,
// so secrets are derived from a root that only the brokers have.
type Keys struct {
	deps  Deps
	root  string
	index atomic.Pointer[keyIndex]
	mu    host.Mutex // serializes rebuilding index
}

type keyIndex struct {
	version uint64            // of the entity table
	users   map[string]string // by key id
}

// Enabled reports whether this broker has the root secret.
func (k *Keys) Enabled() bool { return k.root != "" }

func (k *Keys) derive(text string) []byte {
	mac := hmac.New(sha256.New, []byte(k.root))
	mac.Write([]byte(text))
	return mac.Sum(nil)
}

// checked completes a key id. It appends to the random part a few check characters, derived from the root secret, by
// which a broker recognizes the ids that were made with its own root.
func (k *Keys) checked(random string) string {
	return random + base32.StdEncoding.EncodeToString(k.derive("id:" + random))[:keyCheckChars]
}

func (k *Keys) secret(id, user string) string {
	return base64.RawURLEncoding.EncodeToString(k.derive("secret:" + id + ":" + user)[:keySecretBytes])
}

// Add adds the creation of an access key to c. The key is valid once Users.Alter has stored c.
func (k *Keys) Add(c *UserChange) (id, secret string) {
	if !k.Enabled() {
		c.Reject(replica.Explain(ErrCredential,
			"this broker cannot derive access keys; start every broker with the same --access-key-file"))
	}
	h := k.deps.Supervisor.Host
	var random [keyRandomBytes]byte
	h.Secret(random[:])
	id = k.checked(keyIDPrefix + base32.StdEncoding.EncodeToString(random[:]))
	c.add(metadata.Config{Key: keySetting + id, Value: strconv.FormatInt(h.Wall().UnixMilli(), 10)})
	c.addsKey = true
	return id, k.secret(id, c.Name)
}

// DeleteKey removes an access key.
func (c *UserChange) DeleteKey(id string) { c.add(metadata.Config{Key: keySetting + id}) }

// limitKeys applies the rules of access keys to a user's new settings. A user is deleted by deleting its SCRAM
// credentials, which is all that Kafka's tools can do, so its keys end with the last of those.
func (c *UserChange) limitKeys(next []metadata.Config) []metadata.Config {
	if len(KeysOf(next)) > userKeysMax {
		c.Reject(replica.Explain(ErrCredential,
			fmt.Sprintf("a user can have %d access keys; delete one with weir user key delete", userKeysMax)))
	}
	if len(sasl.Credentials(next)) > 0 {
		return next
	}
	if c.addsKey {
		c.Reject(replica.Explain(ErrNoCredential, "the user has no stored password; run weir user set first"))
	}
	return slices.DeleteFunc(next, func(s metadata.Config) bool { return strings.HasPrefix(s.Key, keySetting) })
}

// Lookup returns the user and the secret of an access key. The error is ErrNoCredential if the key is not valid; after
// any other, the client should retry.
func (k *Keys) Lookup(sc *host.Scope, id string) (user, secret string, _ error) {
	user = k.current().users[id]
	ours := k.Enabled() && len(id) > keyCheckChars && hmac.Equal([]byte(id), []byte(k.checked(id[:len(id)-keyCheckChars])))
	if user != "" && !ours {
		return "", "", replica.Explain(ErrNoCredential,
			"the access key was created under another --access-key-file than this broker has")
	}
	// Another broker may just have created the key. A made-up id fails the check above, and so never costs a request to
	// the controllers.
	if user == "" && ours {
		if k.deps.Topics.CatchUp(sc) != nil {
			return "", "", replica.Explain(replica.ErrTimeout, "waiting for controller quorum to look up the access key")
		}
		user = k.current().users[id]
	}
	if user == "" || "User:"+user == Anonymous {
		return "", "", errUnknownKey
	}
	return user, k.secret(id, user), nil
}

// current returns the keys as of the metadata that requests see. It takes no lock unless they may have changed.
func (k *Keys) current() *keyIndex {
	version := k.deps.Topics.EntitiesVersion()
	if index := k.index.Load(); index.version >= version {
		return index
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.index.Load().version < version {
		k.deps.Member.Meta.Read(func(state *metadata.State) { k.index.Store(k.index.Load().update(state.Entities())) })
	}
	return k.index.Load()
}

// update reads the users again only if one has changed.
func (old *keyIndex) update(table *metadata.Entities) *keyIndex {
	if table.VersionOf(sasl.UserKind) <= old.version {
		return &keyIndex{version: table.Version(), users: old.users}
	}
	index := &keyIndex{version: table.Version(), users: map[string]string{}}
	for _, user := range table.Names(sasl.UserKind) {
		for _, key := range KeysOf(table.Get(sasl.UserKind, user)) {
			index.users[key.ID] = user
		}
	}
	return index
}
