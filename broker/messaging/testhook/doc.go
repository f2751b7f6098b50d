// Package testhook lets the test rig reach the parts of a broker that package broker does not export. An export_test.go
// file cannot do that, because only the tests in its own folder see it.
//
// Only package testrig calls the hook. It is set during initialization, so any task may call it.
package testhook
