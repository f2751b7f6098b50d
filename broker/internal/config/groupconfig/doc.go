// Package groupconfig validates Kafka's per-group settings and looks them up in the metadata, where each group that
// has any is a row of the entity table. It does not enforce them: the group coordinator and the share partitions do.
//
// Concurrency: the package has no state, so any task may call it.
package groupconfig
