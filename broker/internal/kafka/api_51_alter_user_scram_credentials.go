package kafka

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/access/sasl"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/internal/host"
)

// AlterUserScramCredentials (key 51), v0.
//
// Behavior: sets and deletes credentials, all or none for each user. Open connections keep their sessions. One request
// may change both mechanisms of a user, which Kafka rejects; the same mechanism twice is DUPLICATE_RESOURCE.
func handleAlterUserScramCredentials(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.AlterUserSCRAMCredentialsRequest)
	resp := req.ResponseKind().(*kmsg.AlterUserSCRAMCredentialsResponse)
	sc, cancel := s.within(sc, 0)
	defer cancel()
	_ = s.Topics.CatchUp(sc) // without a quorum, the local metadata will do
	changes, newKeys := userChanges(&s.access.Keys, req)
	for users := range slices.Chunk(changes, access.UserChangesMax) {
		s.access.Users.Alter(sc, c.identity, users)
		for _, u := range users {
			r := kmsg.AlterUserSCRAMCredentialsResponseResult{User: u.Name}
			if code, text := describeError(u.Err); code != codeNone {
				r.ErrorCode, r.ErrorMessage = int16(code), &text
			} else if key, created := newKeys[u.Name]; created {
				r.UnknownTags.Set(AccessKeyTag, key)
			}
			resp.Results = append(resp.Results, r)
		}
	}
	return encode(c, resp), nil
}

var errUnknownMechanism = errors.New("unknown SCRAM mechanism")

// AccessKeyTag is weir's own tagged field for access keys. In AlterUserScramCredentials, an upsertion with the field
// creates a key, and the result's field holds "ID SECRET". A deletion with the field deletes the key whose id the field
// holds. Both have mechanism 0, which older brokers refuse. If a DescribeUserScramCredentials request has the field,
// each result's field lists the user's keys, as lines of "ID CREATED_MILLIS".
const AccessKeyTag = 0x7766

func accessKeyTag(tags *kmsg.Tags) (value string, found bool) {
	tags.Each(func(tag uint32, data []byte) {
		if tag == AccessKeyTag {
			value, found = string(data), true
		}
	})
	return value, found
}

// userChanges groups the alterations by user. newKeys has the AccessKeyTag of each user who gets an access key.
func userChanges(
	keys *access.Keys, req *kmsg.AlterUserSCRAMCredentialsRequest,
) (users []*access.UserChange, newKeys map[string][]byte) {
	byName, newKeys := map[string]*access.UserChange{}, map[string][]byte{}
	changeOf := func(name string) *access.UserChange {
		u := byName[name]
		if u == nil {
			u = access.NewUserChange(name)
			byName[name] = u
			users = append(users, u)
		}
		return u
	}
	// begin returns the user's change, and the mechanism unless that is unknown.
	begin := func(name string, number int8) (*access.UserChange, sasl.Mechanism) {
		u := changeOf(name)
		if number < 1 || int(number) >= len(scramMechanisms) {
			u.Reject(replica.Explain(errUnknownMechanism, "unknown SCRAM mechanism; use SCRAM-SHA-256 or SCRAM-SHA-512"))
			return u, ""
		}
		return u, scramMechanisms[number]
	}
	for _, d := range req.Deletions {
		if id, isKey := accessKeyTag(&d.UnknownTags); isKey {
			changeOf(d.Name).DeleteKey(id)
		} else if u, m := begin(d.Name, d.Mechanism); m != "" {
			u.Delete(m)
		}
	}
	for _, up := range req.Upsertions {
		if _, isKey := accessKeyTag(&up.UnknownTags); isKey {
			if newKeys[up.Name] == nil { // the result has room for one
				id, secret := keys.Add(changeOf(up.Name))
				newKeys[up.Name] = []byte(id + " " + secret)
			}
		} else if u, m := begin(up.Name, up.Mechanism); m != "" {
			u.Set(m, int(up.Iterations), up.Salt, up.SaltedPassword)
		}
	}
	return users, newKeys
}
