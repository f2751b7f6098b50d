// Package awsfleet adapts AWS to weir: Groups is a fleet.Provider over Auto Scaling groups, EBS is a host.Volumes,
// and Metadata reads an instance's identity and termination notices. docs/operate/aws.md describes the setup.
//
// It uses the real clock and network, so it does not run in the simulator. Endpoints, region and credentials come
// from the SDK's standard environment variables and files. Nothing contacts the instance metadata service, not even
// for credentials, unless Open is told to.
//
// The adapters hold method values of the SDK's clients, never the clients. A client that is reachable from an
// interface value makes the linker keep all of its operations, and EC2 has hundreds.
//
// Concurrency: EBS accepts concurrent calls for different volumes. One task at a time calls Groups.
//
// # Auto Scaling groups
//
// The autoscaler sets each group's desired capacity, and terminates instances by id. Before a resize, weir protects
// any unprotected instance from scale-in. Protection starts at InService, so while an instance is pending, weir does
// not lower the desired capacity below the number of instances.
//
// A group counts as refused while it is short of instances and its latest launch failed within 30 minutes, or its
// Launch process is suspended. A resize beyond the group's maximum stops there and reports an error. Each call times
// out after 30 s.
//
// Instances on standby are outside the fleet.
package awsfleet
