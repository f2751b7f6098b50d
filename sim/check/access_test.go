package check

import (
	"testing"
	"time"
)

// accessScript builds a history whose requests take a millisecond each, one after the other.
type accessScript struct {
	AccessHistory
	now int64
}

func (s *accessScript) visit(broker string) Visit {
	s.now += int64(time.Millisecond)
	return Visit{broker, s.now - int64(time.Millisecond) + 1, s.now}
}

func (s *accessScript) write(broker string, acked bool, key AccessKey, value float64) {
	s.Changes = append(s.Changes,
		AccessChange{Visit: s.visit(broker), Table: key.Table, Writes: []AccessEntry{{key, value}}, Acked: acked})
}

func (s *accessScript) restart(broker string) {
	at := s.visit(broker).Return
	s.Syncs = append(s.Syncs, AccessSync{Broker: broker, Since: at, At: at, Restart: true})
}

func (s *accessScript) rejoin(broker string) {
	s.Syncs = append(s.Syncs, AccessSync{Broker: broker, At: s.visit(broker).Return, Restart: true})
}

func (s *accessScript) setPassword(acked bool, mechanism string, password float64) {
	s.write("b1", acked, AccessKey{Table: Users, User: "alice", Name: mechanism}, password)
}

func (s *accessScript) login(broker, mechanism string, password int, accepted bool) {
	s.Logins = append(s.Logins, Login{s.visit(broker), "alice", mechanism, password, accepted})
}

func (s *accessScript) grant(permission Permission, op ACLOperation, pattern PatternType, name string) AccessKey {
	key := AccessKey{Table: ACLs, ACL: ACL{OnTopic, pattern, name, "User:alice", "*", op, permission}}
	s.write("b1", true, key, 1)
	return key
}

func (s *accessScript) decide(api, topic string, denial int16) *Decision {
	s.Decisions = append(s.Decisions,
		Decision{Visit: s.visit("b1"), User: "alice", Host: "h", API: api, Topic: topic, Denial: denial})
	return &s.Decisions[len(s.Decisions)-1]
}

func (s *accessScript) limit(user, clientID string, rate float64) {
	s.write("b1", true, AccessKey{Table: Quotas, User: user, ClientID: clientID, Name: ProducerByteRate}, rate)
}

// produce sends 1,500 bytes.
func (s *accessScript) produce(connection int, clientID string, throttle time.Duration) {
	s.Metered = append(s.Metered, MeteredRequest{Visit: s.visit("b1"), Connection: connection, User: "alice",
		ClientID: clientID, RequestBytes: 1500, Answered: true, Throttle: throttle})
}

type accessCase struct {
	name   string
	want   ViolationKind // "" for a valid history
	script func(*accessScript)
}

func runAccessCases(t *testing.T, cases []accessCase) {
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			var s accessScript
			var v Verdict
			c.script(&s)
			checkAccess(&History{Features: Features{Access: &s.AccessHistory}, DurableAt: []Durable{{Value: 7}}}, &v)
			if c.want == "" && v.Total > 0 || c.want != "" && (v.Total != 1 || v.Violations[0].Kind != c.want) {
				t.Errorf("got %v, want %q", v.Violations, c.want)
			}
		})
	}
}

func TestLoginsFollowTheCredentials(t *testing.T) {
	changed := func(acked bool, then func(*accessScript)) func(*accessScript) {
		return func(s *accessScript) {
			s.setPassword(true, ScramSHA256, 1)
			s.setPassword(acked, ScramSHA256, 2)
			then(s)
		}
	}
	runAccessCases(t, []accessCase{
		{"the old password", WrongLogin, changed(true, func(s *accessScript) { s.login("b1", ScramSHA256, 1, true) })},
		{"another broker lags", "", changed(true, func(s *accessScript) { s.login("b2", ScramSHA256, 1, true) })},
		{"it lags after a restart", WrongLogin, changed(true, func(s *accessScript) {
			s.restart("b2")
			s.login("b2", ScramSHA256, 1, true)
		})},
		{"it goes back", WrongLogin, changed(true, func(s *accessScript) {
			s.login("b2", ScramSHA256, 2, true)
			s.login("b2", ScramSHA256, 1, true)
		})},
		{"an unanswered change arrives late", "", changed(false, func(s *accessScript) {
			s.setPassword(true, ScramSHA256, 3)
			s.login("b1", ScramSHA256, 2, true)
		})},
		{"it outlives a standalone server", WrongLogin, changed(false, func(s *accessScript) {
			s.Standalone = true
			s.restart("b1")
			s.setPassword(true, ScramSHA256, 3)
			s.login("b1", ScramSHA256, 2, true)
		})},
		{"it outlives the start of a rival", "", changed(false, func(s *accessScript) {
			s.Standalone = true
			s.restart("rival")
			s.setPassword(true, ScramSHA256, 3)
			s.login("b1", ScramSHA256, 2, true)
		})},
		{"PLAIN prefers SHA-256", WrongLogin, changed(true, func(s *accessScript) {
			s.setPassword(true, ScramSHA512, 3)
			s.login("b1", Plain, 3, true)
		})},
		{"a credential hides the bootstrap password", WrongLogin, func(s *accessScript) {
			s.Bootstrap = "alice"
			s.login("b1", ScramSHA512, BootstrapPassword, true)
			s.setPassword(true, ScramSHA256, 1)
			s.login("b1", ScramSHA512, BootstrapPassword, true)
		}},
	})
}

func TestDecisionsFollowTheACLs(t *testing.T) {
	readable := func(then func(*accessScript)) func(*accessScript) {
		return func(s *accessScript) {
			s.grant(Allow, MayRead, PatternPrefixed, "t")
			then(s)
		}
	}
	runAccessCases(t, []accessCase{
		{"Read implies only Describe", "", readable(func(s *accessScript) {
			s.decide("Fetch", "t", 0)
			s.decide("Metadata", "t1", 0).Operations = 1<<MayRead | 1<<MayDescribe
			s.decide("Produce", "t1", TopicDenied)
			s.decide("Fetch", "u", TopicDenied)
			s.decide("InitProducerID idempotent", "", ClusterDenied)
		})},
		{"an operation too many is listed", WrongDecision, readable(func(s *accessScript) {
			s.decide("Metadata", "t1", 0).Operations = 1<<MayRead | 1<<MayWrite | 1<<MayDescribe
		})},
		{"a denial wins and implies nothing", WrongDecision, readable(func(s *accessScript) {
			s.grant(Deny, MayRead, PatternLiteral, "*")
			s.decide("Metadata", "t", 0)
			s.decide("Fetch", "t", 0)
		})},
		{"a filter deletes it", WrongDecision, readable(func(s *accessScript) {
			filter := AccessFilter{AccessKey: AccessKey{ACL: ACL{Pattern: PatternMatch, Name: "t1"}}}
			s.Changes = append(s.Changes, AccessChange{Visit: s.visit("b1"), Table: ACLs, Deletes: &filter, Acked: true})
			s.decide("Fetch", "t", 0)
		})},
		{"any ACL closes a resource", WrongDecision, readable(func(s *accessScript) {
			s.AllowIfNoACL = true
			s.decide("Produce", "u", 0)
			s.decide("Produce", "t", 0)
		})},
		{"the group is checked first", WrongDecision, func(s *accessScript) {
			s.decide("OffsetCommit", "t", TopicDenied).Group = "g"
		}},
		{"a denied record is stored", DeniedEffect, func(s *accessScript) {
			s.decide("Produce", "t", TopicDenied).Value = 7
		}},
		{"a listing lacks an ACL", WrongListing, readable(func(s *accessScript) {
			key := s.grant(Allow, MayWrite, PatternLiteral, "t")
			s.Listings = append(s.Listings,
				AccessListing{s.visit("b1"), AccessFilter{AccessKey: AccessKey{Table: ACLs}}, []AccessEntry{{key, 1}}})
		})},
	})
}

func TestThrottlesFollowTheQuotas(t *testing.T) {
	limited := func(then func(*accessScript)) func(*accessScript) {
		return func(s *accessScript) {
			s.limit(DefaultEntity, DefaultEntity, 1000)
			s.limit("alice", "", 100)
			s.produce(1, "a", 5*time.Second)
			then(s)
		}
	}
	runAccessCases(t, []accessCase{
		{"no quota", WrongThrottle, func(s *accessScript) { s.produce(1, "a", time.Millisecond) }},
		{"client ids share a user's quota", "", limited(func(s *accessScript) {
			s.now += int64(5 * time.Second)
			s.produce(2, "b", 14990*time.Millisecond)
		})},
		{"they do not", WrongThrottle, limited(func(s *accessScript) {
			s.now += int64(5 * time.Second)
			s.produce(2, "b", 5*time.Second)
		})},
		{"a new connection is refused", "", limited(func(s *accessScript) {
			s.produce(2, "b", 4990*time.Millisecond)
			s.Metered[1].Unserved = true
		})},
		{"it is served at once", NotMuted, limited(func(s *accessScript) { s.produce(2, "b", 19990*time.Millisecond) })},
		{"the debt is paid", WrongThrottle, limited(func(s *accessScript) {
			s.now += int64(time.Minute)
			s.produce(1, "a", 20*time.Second)
		})},
		{"a broker that registers again forgets it", "", limited(func(s *accessScript) {
			s.rejoin("b1")
			s.produce(2, "a", 5*time.Second)
		})},
		{"it does not forget its quotas", WrongThrottle, limited(func(s *accessScript) {
			s.rejoin("b1")
			s.produce(2, "a", 0)
		})},
		{"another broker registers again", WrongThrottle, limited(func(s *accessScript) {
			s.now += int64(5 * time.Second)
			s.rejoin("b2")
			s.produce(2, "a", 5*time.Second)
		})},
		{"a stopped clock keeps it", "", limited(func(s *accessScript) {
			s.FaultyClocks, s.now = true, s.now+int64(time.Minute)
			s.produce(1, "a", 20*time.Second)
		})},
		{"the connection is not muted", NotMuted, limited(func(s *accessScript) {
			s.produce(1, "a", 19990*time.Millisecond)
		})},
		{"a change ends the throttle", "", limited(func(s *accessScript) {
			s.limit("alice", "", 0)
			s.produce(1, "a", 0)
		})},
	})
}
