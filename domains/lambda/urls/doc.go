// Package urls serves function URLs. It runs in the gateway and stores nothing: package lambda has the configurations.
package urls
