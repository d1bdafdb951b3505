// Package history interprets the versions of a specification: which ones only start or end the drains of commands, what the others have
// changed, and what a rollback restores.
//
// Drains are stored as versions too. Every other version is an applied one.
package history
