// Package provider is the contract between the stack engine and the handlers of resource types.
//
// The engine records a step, and then calls a handler, which blocks until the resource is stable. The process may die
// at any moment. Another node then repeats the call with the same Token, the last saved State, and Resumed set. A
// handler must therefore find what an earlier attempt created, and must never adopt a resource that existed before.
package provider
