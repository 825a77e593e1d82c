// Package noteslab deploys the example application, examples/notes, in tests.
package noteslab
