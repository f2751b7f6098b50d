// Package simfleet is the simulated cloud's fleet.Provider: a spot pool and an on-demand pool of simulated machines.
//
// A Fleet belongs to one world and serves the controllers of that world through On. It launches a machine whenever a
// pool has fewer instances than desired, and calls Hooks to have the caller run a broker on it. It knows nothing of
// brokers or volumes.
//
// Concurrency: as for sim.World, one goroutine.
package simfleet
