// Package ebsspec describes the EBS volume of a WAL, and holds the limits of each volume type. Package awsfleet creates
// such volumes. This package imports no AWS SDK, so the server checks its --ebs flags without linking one.
//
// Concurrency: a VolumeSpec is a plain value.
package ebsspec
