package kafka

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/sasl"
	"github.com/weirmq/weir/host"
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
	for users := range slices.Chunk(userChanges(req), access.UserChangesMax) {
		s.access.Users.Alter(sc, c.identity, users)
		for _, u := range users {
			r := kmsg.AlterUserSCRAMCredentialsResponseResult{User: u.Name}
			if code, text := describeError(u.Err); code != codeNone {
				r.ErrorCode, r.ErrorMessage = int16(code), &text
			}
			resp.Results = append(resp.Results, r)
		}
	}
	return encode(c, resp), nil
}

var errUnknownMechanism = errors.New("unknown SCRAM mechanism")

// userChanges groups the alterations by user.
func userChanges(req *kmsg.AlterUserSCRAMCredentialsRequest) (users []*access.UserChange) {
	byName := map[string]*access.UserChange{}
	// begin returns the user's change, and the mechanism unless that is unknown.
	begin := func(name string, number int8) (*access.UserChange, sasl.Mechanism) {
		u := byName[name]
		if u == nil {
			u = access.NewUserChange(name)
			byName[name] = u
			users = append(users, u)
		}
		if number < 1 || int(number) >= len(scramMechanisms) {
			u.Reject(replica.Explain(errUnknownMechanism, "unknown SCRAM mechanism; use SCRAM-SHA-256 or SCRAM-SHA-512"))
			return u, ""
		}
		return u, scramMechanisms[number]
	}
	for _, d := range req.Deletions {
		if u, m := begin(d.Name, d.Mechanism); m != "" {
			u.Delete(m)
		}
	}
	for _, up := range req.Upsertions {
		if u, m := begin(up.Name, up.Mechanism); m != "" {
			u.Set(m, int(up.Iterations), up.Salt, up.SaltedPassword)
		}
	}
	return users
}
