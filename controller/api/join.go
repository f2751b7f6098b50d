package api

import "github.com/weirmq/weir/internal/rpc"

// Controllers asks a broker-only node where the controllers are. The request is empty. The response is a StatusAnswer
// with only Cluster and the Addr of each member set. Nodes that have not joined a cluster may call it.
const Controllers rpc.Method = 16
