// Package forksafe reuses addresses and writes programs in a process that also starts other programs.
//
// A child has a copy of every open file until it executes its program. Meanwhile a socket that the parent has closed
// keeps its address, and a file that the parent has written cannot be executed.
package forksafe
