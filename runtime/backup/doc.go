// Package backup takes and restores backups of a cloud: a file with the state, or a complete backup in a repository,
// which also has the blobs and the volumes. A command takes one on request, and the elected daemon on a schedule.
//
// The file format is in foundation/state/backup, and the format of repositories in package repository.
package backup
