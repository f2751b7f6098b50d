// Package clustersettings keeps the settings that must agree across a cluster, such as the default retention, in
// metadata (rules 58 and 69).
//
//	flags --Agent--> a row per node --Decide, on the controller leader--> the cluster's values --View--> brokers
//	AlterConfigs -------------------------------------------------------> the dynamic settings --^
//
// The table in table.go lists every setting. Decide is the whole policy and does no I/O.
package clustersettings
