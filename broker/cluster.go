package broker

import "github.com/weirmq/weir/broker/internal/session"

// These types connect a broker to its cluster. Package session describes them.
type (
	// Cluster is what a broker is given that is one of several.
	Cluster = session.Cluster
	// Session is the lease of a broker epoch.
	Session = session.Session
	// ReadLeases is a Session that also has the read lease of rule 120.
	ReadLeases = session.ReadLeases
	// SessionHooks is what a session asks of the broker and tells it.
	SessionHooks = session.SessionHooks
	// Load is what a broker tells of itself with each heartbeat.
	Load = session.Load
	// Quorum is the state of the controllers' Raft group.
	Quorum = session.Quorum
	// QuorumMember is one controller.
	QuorumMember = session.QuorumMember
)
