package supervisor

import (
	"debug/elf"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
)

// withoutExecutableStack adds the program header with which a 64-bit library declines an executable stack. tcc writes
// none, so glibc would make the server's stack executable or, from version 2.41 on, refuse to load the library.
func withoutExecutableStack(library []byte) ([]byte, error) {
	order := binary.NativeEndian
	var header elf.Header64
	if _, err := binary.Decode(library, order, &header); err != nil {
		return nil, fmt.Errorf("read the ELF header: %w", err)
	}
	if elf.Class(header.Ident[elf.EI_CLASS]) != elf.ELFCLASS64 || header.Phoff > uint64(len(library)) {
		return nil, errors.New("not a 64-bit ELF file")
	}
	programs := make([]elf.Prog64, header.Phnum)
	if _, err := binary.Decode(library[header.Phoff:], order, programs); err != nil {
		return nil, fmt.Errorf("read the program headers: %w", err)
	}
	programs = append(programs, elf.Prog64{Type: uint32(elf.PT_GNU_STACK), Flags: uint32(elf.PF_R | elf.PF_W)})

	// The longer table does not fit in its place, so it moves to the end of the file.
	const alignment = 8
	out := slices.Concat(library, make([]byte, alignment-len(library)%alignment))
	header.Phoff = uint64(len(out))
	header.Phnum++
	if _, err := binary.Encode(out, order, header); err != nil {
		return nil, err
	}
	return binary.Append(out, order, programs)
}
