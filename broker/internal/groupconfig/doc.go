// Package groupconfig validates Kafka's per-group settings and looks them up in the metadata, where each group that
// has any is a row of the entity table.
package groupconfig
