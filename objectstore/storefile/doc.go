// Package storefile reads the Thanos-format YAML file that --objstore-config names, and resolves the paths in it
// and in the server's other settings. A URL such as s3://bucket/prefix stands for such a file; see ParseURL.
//
// # States
//
// A file is read once and is valid, valid with unknown top-level keys, or rejected. The caller decides about unknown
// top-level keys, because existing clusters were started with them ignored.
//
// # Invariants
//
//	F1 SameLocation  a file that an earlier release accepted still selects the objects written with it
//
// Concurrency: a File is read-only after Parse.
package storefile
