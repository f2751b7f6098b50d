//go:build integration && kafka

package conformance

import "github.com/twmb/franz-go/pkg/kmsg"

// These scenarios run on a listener without SASL, on brokers without an authorizer.

func saslHandshakeCases(r *run) { r.ask("no SASL", &kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"}) }

func saslAuthenticateCases(r *run) {
	r.ask("no SASL", &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("x")})
}

func describeCredentials(names ...string) *kmsg.DescribeUserSCRAMCredentialsRequest {
	req := &kmsg.DescribeUserSCRAMCredentialsRequest{}
	for _, name := range names {
		req.Users = append(req.Users, kmsg.DescribeUserSCRAMCredentialsRequestUser{Name: name})
	}
	return req
}

func describeCredentialsCases(r *run) {
	r.ask("all", describeCredentials())
	r.ask("unknown user", describeCredentials("missing"))
	r.ask("repeated user", describeCredentials("missing", "missing"))
}

func alterCredentialsCases(r *run) {
	upsert := func(name, user string, mechanism int8, iterations int32) {
		r.ask(name, &kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{
			Name: user, Mechanism: mechanism, Iterations: iterations, Salt: []byte("salt"), SaltedPassword: make([]byte, 32),
		}}})
	}
	upsert("empty name", "", 1, 4096)
	upsert("unknown mechanism", "alice", 9, 4096)
	upsert("too few iterations", "alice", 1, 1)
	upsert("valid", "alice", 1, 4096)
	r.settle()
	r.ask("created", describeCredentials("alice"))
	for _, name := range []string{"delete", "delete again"} {
		r.ask(name, &kmsg.AlterUserSCRAMCredentialsRequest{
			Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "alice", Mechanism: 1}},
		})
	}
}
