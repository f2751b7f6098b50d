// Package units parses sizes, durations and booleans as people type them in flags, environment variables and
// configuration files. It does not check whether a value suits a setting; that is the caller's job.
//
// Its functions are pure, so any task may call them concurrently.
package units
