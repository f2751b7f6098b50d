// Package admin creates, grows, configures, reassigns and deletes topics, deletes records, and alters group and broker
// settings, independently of any wire protocol.
//
// It proposes commands to the controllers; package replica carries them out. Messages for the client are returned as
// replica.ClientError. Calls block until they are done or their scope ends, hold no lock, and may run concurrently:
// [Each] runs the items of a request that way. Each operation applies all of its rules itself, so a front end only
// decodes, authorizes and translates errors. The Check functions are for one that must report errors in its own order.
package admin
