package host

// WithNetwork returns h with its network replaced, such as by one that adds TLS. A nil network returns h itself.
func WithNetwork(h Host, network Network) Host {
	if network == nil {
		return h
	}
	return networkOverride{h, network}
}

type networkOverride struct {
	Host
	network Network
}

func (o networkOverride) Network() Network { return o.network }
