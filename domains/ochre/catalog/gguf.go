package catalog

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
)

// Types of GGUF values that have no fixed size, and the sizes of the others.
const (
	ggufString = 8
	ggufArray  = 9
)

var ggufSizes = map[uint64]int{0: 1, 1: 1, 2: 2, 3: 2, 4: 4, 5: 4, 6: 4, 7: 1, 10: 8, 11: 8, 12: 8}

// Bounds of a header and of one string in it, in bytes.
const (
	maxHeader = 256 << 20
	maxString = 32 << 20
)

// gguf is the header of a GGUF file, without its arrays.
type gguf struct {
	texts   map[string]string
	numbers map[string]uint64
	// ranks is true of a model with a classification head.
	ranks bool

	in  *bufio.Reader
	err error // the first; reads after it return zeros
}

func readGGUF(r io.Reader, size int64) (*gguf, error) {
	g := &gguf{texts: map[string]string{}, numbers: map[string]uint64{}, in: bufio.NewReader(io.LimitReader(r, maxHeader))}
	if magic, version := string(g.read(4)), g.number(4); magic != "GGUF" || version != 2 && version != 3 {
		return nil, errors.New("not a GGUF file of version 2 or 3")
	}
	tensors, pairs := g.number(8), g.number(8)
	g.repeat(pairs, g.pair)
	g.repeat(tensors, func() {
		g.ranks = strings.HasPrefix(g.text(), "cls.") || g.ranks
		g.repeat(g.number(4), func() { g.number(8) }) // the dimensions
		g.number(4)                                   // the type
		if offset := g.number(8); offset >= uint64(size) {
			g.err = io.ErrUnexpectedEOF
		}
	})
	if g.err != nil {
		return nil, fmt.Errorf("the GGUF file is damaged: %w", g.err)
	}
	return g, nil
}

func (g *gguf) repeat(n uint64, do func()) {
	for ; n > 0 && g.err == nil; n-- {
		do()
	}
}

func (g *gguf) read(n int) []byte {
	b := make([]byte, n)
	if g.err == nil {
		_, g.err = io.ReadFull(g.in, b)
	}
	return b
}

func (g *gguf) number(size int) uint64 {
	var b [8]byte
	copy(b[:], g.read(size))
	return binary.LittleEndian.Uint64(b[:])
}

func (g *gguf) text() string {
	n := g.number(8)
	if n > maxString {
		g.err, n = errors.New("a string is too long"), 0
	}
	return string(g.read(int(n)))
}

func (g *gguf) pair() {
	key, kind := g.text(), g.number(4)
	if kind != ggufArray {
		g.texts[key], g.numbers[key] = g.scalar(kind)
		return
	}
	kind = g.number(4)
	g.repeat(g.number(8), func() { g.scalar(kind) })
}

func (g *gguf) scalar(kind uint64) (string, uint64) {
	if kind == ggufString {
		return g.text(), 0
	}
	if ggufSizes[kind] == 0 {
		g.err = fmt.Errorf("unsupported value type %d", kind)
	}
	return "", g.number(ggufSizes[kind])
}

// param returns a hyperparameter of the model's architecture, 0 if it has none.
func (g *gguf) param(name string) int64 {
	return int64(min(g.numbers[g.texts["general.architecture"]+"."+name], math.MaxInt32))
}

// defaultContext keeps the KV cache of a large model within a laptop's memory.
const defaultContext = 4096

// describe fills in what the operator has left open, and returns the bytes of the KV cache.
func (g *gguf) describe(m *Model) (cache int64) {
	switch {
	case g.ranks:
		m.Task = cmp.Or(m.Task, Rerank)
	case g.param("pooling_type") != 0:
		m.Task = cmp.Or(m.Task, Embedding)
	case strings.Contains(g.texts["tokenizer.chat_template"], "tools"):
		m.Tools = cmp.Or(m.Tools, NativeTools)
	}
	m.Context = cmp.Or(m.Context, min(g.param("context_length"), defaultContext))
	heads := max(g.param("attention.head_count"), 1)
	width := cmp.Or(g.param("attention.key_length"), g.param("embedding_length")/heads) *
		cmp.Or(g.param("attention.head_count_kv"), heads)
	const keyAndValue = 2 * 2 // bytes
	return max(0, keyAndValue*width*g.param("block_count")*m.Context*Slots)
}
