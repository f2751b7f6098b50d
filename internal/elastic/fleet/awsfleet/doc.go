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
package awsfleet
