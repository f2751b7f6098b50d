package frontend

// HintTaker is the part of a connection that can tell its client that another broker has been lost. Any task may call
// its methods, also after the connection has ended.
type HintTaker interface {
	// OfferHint lets the connection give a hint with its next suitable request.
	OfferHint()
	// HintIfIdle gives the offered hint now, if no request has come to carry it.
	HintIfIdle()
}

// TakeHintsWith adds the connection to HintTakers.
func (c *Conn) TakeHintsWith(taker HintTaker) { c.hintTaker.Store(&taker) }

// HintTakers returns the open connections that take hints, oldest first.
func (g *Gateway) HintTakers() []HintTaker {
	var takers []HintTaker
	for _, c := range g.openConns() {
		if taker := c.hintTaker.Load(); taker != nil {
			takers = append(takers, *taker)
		}
	}
	return takers
}
