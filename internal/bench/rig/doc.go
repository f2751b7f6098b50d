// Package rig measures a load on a real weir process whose object store is a mems3.Store.
//
// Start starts both. Server.Measure runs a loadgen.Plan, and adds what the clients cannot see: the requests that the
// store received, their price, and the server's processor time. It begins the window only when the server has spent the
// PUTs that it saved from its budget while it was idle, so that every figure is one that the server can sustain.
//
// Concurrency: a Server takes one call at a time.
package rig
