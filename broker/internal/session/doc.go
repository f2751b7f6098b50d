// Package session is a broker's relationship with the controllers: registration, the broker epoch, the lease and
// commands. It knows nothing of partitions and never imports the controller.
//
// [Controllers] has two implementations. [Standalone] needs no lease and treats a controller error as permanent.
// [Clustered] retries while there is no quorum and holds a lease, without which nothing is acknowledged.
//
// The starting task calls Join and StartLease. After that a [Member] is safe for concurrent use and takes no lock.
package session
