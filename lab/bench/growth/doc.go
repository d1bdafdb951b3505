// Package growth measures each importer and parser at a usual size of its input, and at ten times that size. It has only tests.
package growth
