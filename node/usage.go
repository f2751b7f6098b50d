package node

func (n *Node) registerUsage() {}
