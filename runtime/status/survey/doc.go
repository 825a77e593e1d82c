// Package survey collects the status that every process of a cloud reports about itself.
//
// Processes of other releases respond too, so a message may gain fields, but existing fields keep their meaning.
package survey
