// Package devrun is `weir dev run`: it runs a command against a local cluster, and injects the faults of a seed
// meanwhile. The plan is that of package appfault, so the command's requests set the faults off. Proxies in front of
// the brokers count those requests, and lose the responses.
//
// Concurrency: Run may be called once in a process, because it takes over the signals.
package devrun
