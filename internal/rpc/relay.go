package rpc

import (
	"maps"
	"slices"
)

// Endpoints returns what Handle has registered, ordered by method. A server cannot change its handlers after Start;
// to replace a service, register it with a server that is never started and relay to that server's endpoints.
func (s *Server) Endpoints() []Endpoint {
	var list []Endpoint
	for _, m := range slices.Sorted(maps.Keys(s.endpoints)) {
		if e := s.endpoints[m]; e.Handler != nil {
			list = append(list, e.Endpoint)
		}
	}
	return list
}
