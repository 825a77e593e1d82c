// Package ignored has both sides of spinifex ignored, which lists the settings that resources store but that have no
// effect.
package ignored
