// Package layerfiles reads small files of an image from its unpacked layers, without mounting them.
package layerfiles
