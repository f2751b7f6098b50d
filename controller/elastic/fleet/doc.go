// Package fleet is the interface between the autoscaler and whatever runs broker instances: a cloud, local processes
// or the simulator.
//
// The interface is declarative. The autoscaler sets the desired size of each pool, so a repeated call, or the same
// decision made by a new controller leader, launches nothing twice. A Provider does not manage WAL volumes: those
// outlive their instances, and brokers delete them through host.Volumes once their records are uploaded.
//
// Concurrency: one task calls a Provider at a time, but a former leader's call may take effect late.
package fleet
