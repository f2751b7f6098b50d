package health

import (
	"fmt"
	"time"
)

// The causes that concern a separate WAL store. Those without "wal_" then concern only the data store.
const (
	WALStoreUnreachable Cause = "wal_store_unreachable"
	WALStoreDenied      Cause = "wal_store_denied"
	WALStoreMissing     Cause = "wal_store_missing"
)

// WALStoreFacts is what a node knows about its separate WAL stores.
type WALStoreFacts struct {
	Name    string        // of the store that fails
	Failing time.Duration // how long all its reads, or all its writes, have failed
	Denied  bool
	Lacking string // the name of the cluster's WAL store, if the node does not have it
}

func (f WALStoreFacts) problems() (list []Problem) {
	switch {
	case f.Failing > storeFailingMax && f.Denied:
		list = append(list, Problem{WALStoreDenied,
			fmt.Sprintf("the WAL store (%s) denies access; check for expired credentials", f.Name), true})
	case f.Failing > storeFailingMax:
		list = append(list, Problem{WALStoreUnreachable,
			fmt.Sprintf("requests to the WAL store (%s) are failing", f.Name), true})
	}
	if f.Lacking != "" {
		list = append(list, Problem{Cause: WALStoreMissing, Message: fmt.Sprintf("the node cannot recover or sweep the "+
			"WALs in %q; check its --wal-objstore-config, and that nothing deleted the store's marker", f.Lacking)})
	}
	return list
}
