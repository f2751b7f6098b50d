// Package story describes what the clients of a simulated run did, and finds the part that concerns a failure.
//
// It reads the histories and requests by reflection, so a new checker needs no code here: an event is any element of a
// history that has a time, and it concerns a failure whose message names one of its records or names.
package story
