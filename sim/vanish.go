package sim

// Vanish kills the machine as a reclaimed instance dies: no reset tells its peers, so they wait for their own timeouts.
func (m *Machine) Vanish() {
	if m.Alive() {
		m.inc.vanishes = true
		m.Kill()
	}
}
