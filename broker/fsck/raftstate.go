package fsck

import "fmt"

// RaftState is the persistent Raft state in a controller's log.
type RaftState struct {
	Term, Vote uint64
	Base       uint64   // the last index that the snapshot includes
	Terms      []uint64 // of the entries after Base
}

// ReadRaftState reads the log on a controller's metadata volume without applying it.
func ReadRaftState(meta Image) (RaftState, error) {
	c := newChecker(nil, Options{})
	w := c.openWAL(meta, volumeMeta, raftFile)
	if w == nil {
		return RaftState{}, fmt.Errorf("open %s: %v", raftFile, c.report.Findings)
	}
	defer w.file.close()
	var l raftLog
	var err error
	ok := c.scanWAL(w, 0, func(e *entry) {
		if err == nil {
			err = c.addRecord(&l, e)
		}
	})
	if err != nil {
		return RaftState{}, fmt.Errorf("read %s: %w", raftFile, err)
	}
	if !ok || len(w.scan.damages) > 0 {
		return RaftState{}, fmt.Errorf("read %s: it is unreadable or corrupt", raftFile)
	}
	if err := l.missing(); err != nil {
		return RaftState{}, fmt.Errorf("read %s: %w", raftFile, err)
	}
	s := RaftState{Term: l.term, Vote: l.vote, Base: l.base}
	for _, e := range l.entries {
		s.Terms = append(s.Terms, e.term)
	}
	return s, nil
}
