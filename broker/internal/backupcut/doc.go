// Package backupcut is the brokers' part of a backup (rules 124 and 125). The client, package backup, takes these
// steps through any broker, and copies the objects itself:
//
//	hold   begins or renews a hold, so that the collector deletes nothing that the backup may need
//	cut    pauses the acknowledgements of all brokers, notes where their logs end, and stores the metadata of that moment
//	flush  has all brokers upload their WALs, and stores the metadata again
//	end    deletes what the steps have stored, and removes the hold
//
// A broker remembers nothing between two steps, so each may be repeated on another. Every broker ends a hold that it
// has not seen renewed for manage.BackupHoldTimeout.
package backupcut
