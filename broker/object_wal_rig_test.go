package broker_test

import "time"

// timed returns the virtual time that a function takes.
func (c *wire) timed(do func()) time.Duration {
	began := c.h.Now()
	do()
	return c.h.Now().Sub(began)
}
