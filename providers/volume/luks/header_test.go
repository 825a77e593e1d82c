package luks

import (
	"bytes"
	"crypto/aes"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/binary"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/crypto/xts"
)

func decryptSectors(t *testing.T, key, data []byte, first uint64) []byte {
	cipher, err := xts.NewCipher(aes.NewCipher, key)
	require.NoError(t, err)
	plain := make([]byte, len(data))
	for at := 0; at < len(data); at += 512 {
		cipher.Decrypt(plain[at:at+512], data[at:at+512], first+uint64(at/512))
	}
	return plain
}

// unlock recovers the master key from the first key slot, or returns nil. It reads the header by offset, without the
// package's types. The tests of the machine drivers open such headers with cryptsetup and QEMU.
func unlock(t *testing.T, head []byte, passphrase string) []byte {
	number := func(offset int) int { return int(binary.BigEndian.Uint32(head[offset:])) }
	const slot = 208
	size := number(108)
	slotKey, err := pbkdf2.Key(sha256.New, passphrase, head[slot+8:slot+40], number(slot+4), size)
	require.NoError(t, err)
	material := decryptSectors(t, slotKey, head[number(slot+40)*512:][:number(slot+44)*size], 0)

	master := make([]byte, size)
	for ; len(material) > size; material = material[size:] {
		subtle.XORBytes(master, master, material)
		low := sha256.Sum256(slices.Concat([]byte{0, 0, 0, 0}, master[:32]))
		high := sha256.Sum256(slices.Concat([]byte{0, 0, 0, 1}, master[32:]))
		master = slices.Concat(low[:], high[:])
	}
	subtle.XORBytes(master, master, material)
	digest, err := pbkdf2.Key(sha256.New, string(master), head[132:164], number(164), 20)
	require.NoError(t, err)
	if !bytes.Equal(digest, head[112:132]) {
		return nil
	}
	return master
}

func TestNewHeader_OnlyThePassphraseDecrypts(t *testing.T) {
	head, cipher, err := NewHeader([]byte("right"))
	require.NoError(t, err)
	assert.Nil(t, unlock(t, head, "wrong"))
	master := unlock(t, head, "right")
	require.Len(t, master, 64)
	assert.False(t, bytes.Contains(head, master))

	const sector = 1<<32 - 1 // plain64 does not wrap at 2 TiB
	plain := bytes.Repeat([]byte("sixteen letters."), 64)
	data := slices.Clone(plain)
	cipher.Encrypt(data, sector*512)
	assert.Equal(t, plain, decryptSectors(t, master, data, sector))

	other, _, err := NewHeader([]byte("right"))
	require.NoError(t, err)
	assert.NotEqual(t, master, unlock(t, other, "right"))
}

func TestNewHeader_Layout(t *testing.T) {
	head, _, err := NewHeader([]byte("right"))
	require.NoError(t, err)
	require.Len(t, head, HeaderSize)
	text := func(from, to int) string { return string(bytes.TrimRight(head[from:to], "\x00")) }
	assert.Equal(t, "LUKS\xba\xbe\x00\x01", text(0, 8))
	assert.Equal(t, []string{"aes", "xts-plain64", "sha256"}, []string{text(8, 40), text(40, 72), text(72, 104)})
	assert.EqualValues(t, HeaderSize/512, binary.BigEndian.Uint32(head[104:]))
	assert.Regexp(t, `^[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$`, text(168, 208))

	end := 592
	for i, slot := range slices.Collect(slices.Chunk(head[208:592], 48)) {
		assert.Equal(t, i == 0, binary.BigEndian.Uint32(slot) == 0x00AC71F3, "slot %d is enabled", i)
		start := int(binary.BigEndian.Uint32(slot[40:])) * 512
		assert.GreaterOrEqual(t, start, end, "slot %d overlaps", i)
		end = start + int(binary.BigEndian.Uint32(slot[44:]))*64
	}
	assert.LessOrEqual(t, end, markOffset, "the mark of a remote disk must not overwrite a key")
}
