// Package httpwire is the seam between the broker's HTTP protocols and their framing. The broker owns the connection,
// its deadlines and its memory; a [Framing] only parses and formats. Package nethttp frames HTTP/1.1 with net/http,
// which cannot run in the simulator, and package simhttp stands in for it there.
//
// [Guard] is the one rule by which every HTTP and WebSocket port of weir refuses the pages of other sites.
package httpwire
