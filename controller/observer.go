package controller

import "go.etcd.io/raft/v3/raftpb"

// Observer lets a checker compare what a member tells its peers with what it recovers. Its methods must not block.
type Observer interface {
	// Recovered is called by Open with the state that Raft starts from.
	Recovered(member uint64, s RaftState)
	// Sending is called before a Raft message is handed to the pool.
	Sending(m RaftMessage)
}

// RaftState is the persistent state of a member.
type RaftState struct {
	Term, Vote uint64
	Base       uint64   // the last index that the snapshot includes
	Terms      []uint64 // of the entries after Base
}

// RaftMessage is what a message says about the persistent state of its sender and its receiver.
type RaftMessage struct {
	From, To uint64
	Term     uint64 // the sender's current term; 0 if the message does not state it
	Vote     uint64 // who has the sender's vote in Term; 0 if the message does not state it
	Acked    uint64 // the sender's log matches the leader's up to this index; 0 if the message does not state it

	// Replicates marks a leader's append or snapshot. The receiver may replace its entries after index Prev, and would
	// acknowledge index Last, whose entry has LastTerm.
	Replicates           bool
	Prev, Last, LastTerm uint64
}

func describeMessage(m *raftpb.Message) RaftMessage {
	d := RaftMessage{From: m.GetFrom(), To: m.GetTo(), Term: m.GetTerm()}
	switch kind, granted := m.GetType(), !m.GetReject(); {
	case kind == raftpb.MsgPreVote, kind == raftpb.MsgPreVoteResp && granted:
		d.Term = 0 // these carry a future term
	case kind == raftpb.MsgVote:
		d.Vote = d.From
	case kind == raftpb.MsgVoteResp && granted:
		d.Vote = d.To
	case kind == raftpb.MsgAppResp && granted:
		d.Acked = m.GetIndex()
	case kind == raftpb.MsgApp:
		d.Replicates, d.Prev, d.Last, d.LastTerm = true, m.GetIndex(), m.GetIndex(), m.GetLogTerm()
		for _, e := range m.GetEntries() {
			d.Last, d.LastTerm = e.GetIndex(), e.GetTerm()
		}
	case kind == raftpb.MsgSnap:
		s := m.GetSnapshot().GetMetadata()
		d.Replicates, d.Prev, d.Last, d.LastTerm = true, s.GetIndex(), s.GetIndex(), s.GetTerm()
	}
	return d
}

func describeStorage(st *storage) RaftState {
	s := RaftState{Term: st.hard.GetTerm(), Vote: st.hard.GetVote(), Base: st.base}
	for _, e := range st.entries {
		s.Terms = append(s.Terms, e.GetTerm())
	}
	return s
}
