package kafka

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/sasl"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/metadata/metadatapb"
)

const (
	userNameBytesMax = 1024
	// usersPerCommand keeps a metadata command below 1 MiB.
	usersPerCommand = 200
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
	for users := range slices.Chunk(userChanges(req), usersPerCommand) {
		code, text := alterUsers(s, sc, users)
		for _, u := range users {
			r := kmsg.AlterUserSCRAMCredentialsResponseResult{User: u.name, ErrorCode: int16(cmp.Or(u.code, code))}
			if r.ErrorCode != 0 {
				r.ErrorMessage = kmsg.StringPtr(cmp.Or(u.text, text))
			} else {
				s.h.Log().Info("user credentials changed", "user", u.name, "by", c.principal())
			}
			resp.Results = append(resp.Results, r)
		}
	}
	return encode(c, resp), nil
}

// userChange is what one request does to one user.
type userChange struct {
	name     string
	settings []metadata.Config // by mechanism; an empty value deletes the credential
	code     Code              // of the first problem
	text     string
}

func (u *userChange) reject(code Code, text string) {
	if u.code == codeNone {
		u.code, u.text = code, text
	}
}

// userChanges groups the alterations by user and validates them.
func userChanges(req *kmsg.AlterUserSCRAMCredentialsRequest) (users []*userChange) {
	byName := map[string]*userChange{}
	// begin returns the user's change, and the mechanism unless the change is rejected.
	begin := func(name string, number int8) (*userChange, sasl.Mechanism) {
		u := byName[name]
		if u == nil {
			u = &userChange{name: name}
			byName[name], users = u, append(users, u)
		}
		switch {
		case name == "" || len(name) > userNameBytesMax:
			u.reject(codeUnacceptableCredential, fmt.Sprintf("a user name must have 1 to %d bytes", userNameBytesMax))
		case number < 1 || int(number) >= len(scramMechanisms):
			u.reject(codeUnsupportedSASLMechanism, "unknown SCRAM mechanism; use SCRAM-SHA-256 or SCRAM-SHA-512")
		case settingIndex(u.settings, string(scramMechanisms[number])) >= 0:
			u.reject(codeDuplicateResource, "the request alters the same credential twice")
		case u.code == codeNone:
			return u, scramMechanisms[number]
		}
		return u, ""
	}
	for _, d := range req.Deletions {
		if u, m := begin(d.Name, d.Mechanism); m != "" {
			u.settings = append(u.settings, metadata.Config{Key: string(m)})
		}
	}
	for _, up := range req.Upsertions {
		if u, m := begin(up.Name, up.Mechanism); m != "" {
			credential, err := sasl.NewCredential(m, int(up.Iterations), up.Salt, up.SaltedPassword)
			if err != nil {
				u.reject(codeUnacceptableCredential, err.Error())
			}
			u.settings = append(u.settings, credential.Setting())
		}
	}
	return users
}

func settingIndex(settings []metadata.Config, key string) int {
	return slices.IndexFunc(settings, func(c metadata.Config) bool { return c.Key == key })
}

// applyTo returns the user's new settings, or rejects the change.
func (u *userChange) applyTo(stored []metadata.Config) []metadata.Config {
	next := slices.Clone(stored)
	for _, setting := range u.settings {
		if i := settingIndex(next, setting.Key); i >= 0 {
			next = slices.Delete(next, i, i+1)
		} else if setting.Value == "" {
			u.reject(codeResourceNotFound, "the user has no "+setting.Key+" credential")
		}
		if setting.Value != "" {
			next = append(next, setting)
		}
	}
	slices.SortFunc(next, func(a, b metadata.Config) int { return cmp.Compare(a.Key, b.Key) })
	return next
}

// alterUsers stores the changes that are not rejected, and returns their common result.
func alterUsers(s *Server, sc *host.Scope, users []*userChange) (Code, string) {
	if !s.Member.HasLevel(metadata.LevelTransactions) {
		return codeUnsupportedVersion, session.NeedsLevel("storing SCRAM credentials", metadata.LevelTransactions)
	}
	return describeError(s.Admin.AlterEntities(sc, func(table *metadata.Entities) (list []*metadatapb.Entity, _ error) {
		for _, u := range users {
			if next := u.applyTo(table.Get(sasl.UserKind, u.name)); u.code == codeNone {
				list = append(list, metadata.NewEntity(sasl.UserKind, u.name, next))
			}
		}
		return list, nil
	}))
}
