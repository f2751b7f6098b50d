package node

func (n *Node) registerLoad() {}
