package sigv4

import (
	"bufio"
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"hash"
	"io"
	"maps"
	"net/http"
	"strconv"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/checksum"
)

// What x-amz-content-sha256 says of a payload that is sent in chunks of its own (aws-chunked).
const (
	streamSigned          = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD"
	streamSignedTrailer   = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER"
	streamUnsignedTrailer = "STREAMING-UNSIGNED-PAYLOAD-TRAILER"
)

const (
	// leastChunk is what every chunk but the last must have, as AWS demands; so that the bytes of a
	// body bound the number of its chunks.
	leastChunk = 8 << 10
	// longestLine bounds a chunk's header and a line of the trailer.
	longestLine = 1 << 10
	// mostTrailers bounds the names of the trailer.
	mostTrailers = 8
)

// framing is how the payload stands in the body.
type framing struct {
	chunked bool
	signed  bool // each chunk has a signature, which covers the one before
	trailer bool // headers follow the last chunk
}

func framingOf(stated string) (f framing, ok bool) {
	switch stated {
	case streamSigned:
		return framing{chunked: true, signed: true}, true
	case streamSignedTrailer:
		return framing{chunked: true, signed: true, trailer: true}, true
	case streamUnsignedTrailer:
		return framing{chunked: true, trailer: true}, true
	}
	return framing{}, false
}

// chunks reads an aws-chunked body, with the same memory whatever the size of its chunks. A chunk's signature is
// compared after its data has been yielded: nothing of the payload may be used before io.EOF.
type chunks struct {
	framing
	body  *bufio.Reader
	key   []byte // derived signing key
	scope string // the string to sign's second and third line
	last  string // signature of what came before

	expected   int64                // bytes of the payload in chunks that have not begun
	size, left int64                // of the current chunk
	given      string               // its signature
	sum        hash.Hash            // of its data
	checksums  map[string]hash.Hash // of the payload, by the names that the trailer is to have
	err        error
}

func newChunks(r *http.Request, sig *signature, f framing, key []byte, body io.Reader) (*chunks, error) {
	length, err := strconv.ParseInt(r.Header.Get("X-Amz-Decoded-Content-Length"), 10, 64)
	if err != nil || length < 0 {
		return nil, &aws.Error{Code: "MissingContentLength", Status: http.StatusLengthRequired,
			Message: "You must provide the X-Amz-Decoded-Content-Length HTTP header."}
	}
	c := &chunks{framing: f, body: bufio.NewReaderSize(body, longestLine), expected: length,
		checksums: map[string]hash.Hash{}}
	if f.signed {
		c.key, c.last, c.scope, c.sum = key, sig.signature, sig.at.Format(timeFormat)+"\n"+sig.scope.path(), sha256.New()
	}
	for name := range strings.SplitSeq(r.Header.Get("X-Amz-Trailer"), ",") {
		if name = strings.ToLower(strings.TrimSpace(name)); name != "" {
			if c.checksums[name], err = checksum.New(strings.TrimPrefix(name, checksum.HeaderPrefix)); err != nil {
				return nil, err
			}
		}
	}
	return c, nil
}

// dechunk returns the payload of an aws-chunked body.
func dechunk(r *http.Request, sig *signature, f framing, key, body []byte) ([]byte, error) {
	c, err := newChunks(r, sig, f, key, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(c)
}

// Read implements io.Reader.
func (c *chunks) Read(p []byte) (int, error) {
	if c.err == nil && c.left == 0 {
		c.err = c.next()
	}
	if c.err != nil {
		return 0, c.err
	}
	n, err := c.body.Read(p[:min(int64(len(p)), c.left)])
	if c.signed {
		c.sum.Write(p[:n])
	}
	for _, h := range c.checksums {
		h.Write(p[:n])
	}
	if c.left -= int64(n); err != nil {
		c.err = cutShort(err)
	} else if c.left == 0 {
		c.err = c.finish()
	}
	return n, c.err
}

// next reads the header of a chunk. The last has no data: then it reads the rest of the body and returns io.EOF.
func (c *chunks) next() error {
	size, err := c.line()
	if err != nil {
		return err
	}
	if c.signed {
		var found bool
		if size, c.given, found = strings.Cut(size, ";chunk-signature="); !found {
			return malformedChunk("A chunk has no chunk-signature.")
		}
	}
	n, err := strconv.ParseUint(size, 16, 63)
	switch {
	case err != nil:
		return malformedChunk("The chunk size is not a hexadecimal number.")
	case n > 0 && c.size > 0 && c.size < leastChunk:
		return denied("InvalidChunkSizeError", "Only the last chunk is allowed to have a size less than %d bytes", leastChunk)
	case int64(n) > c.expected, n == 0 && c.expected > 0:
		return incompleteBody()
	}
	c.size, c.left = int64(n), int64(n)
	if c.expected -= c.size; n > 0 {
		return nil
	}
	if err := c.finish(); err != nil {
		return err
	}
	if c.trailer {
		if err := c.readTrailer(); err != nil {
			return err
		}
	}
	if _, err = c.body.ReadByte(); err == nil {
		return malformedChunk("The body continues after its last chunk.")
	}
	return err
}

// finish ends a chunk whose data has been read.
func (c *chunks) finish() error {
	if c.size > 0 || !c.trailer { // before a trailer, the last chunk ends with its header
		var end [2]byte
		if _, err := io.ReadFull(c.body, end[:]); err != nil {
			return cutShort(err)
		}
		if string(end[:]) != "\r\n" {
			return malformedChunk("A chunk is longer than its declared size.")
		}
	}
	if !c.signed {
		return nil
	}
	defer c.sum.Reset()
	return c.check(c.given, "AWS4-HMAC-SHA256-PAYLOAD", hexSum(nil), hex.EncodeToString(c.sum.Sum(nil)))
}

// check compares a signature of the chain.
func (c *chunks) check(given, kind string, hashes ...string) error {
	text := strings.Join(append([]string{kind, c.scope, c.last}, hashes...), "\n")
	mac, err := hex.DecodeString(given)
	if err != nil || !hmac.Equal(mac, hmacSHA256(c.key, text)) {
		return denied("SignatureDoesNotMatch", "The signature of a chunk that we calculated does not match the signature you provided.")
	}
	c.last = given
	return nil
}

// readTrailer reads the trailer and compares its checksums.
func (c *chunks) readTrailer() error {
	var text strings.Builder
	given := map[string]string{}
	for {
		line, err := c.line()
		if err != nil {
			return err
		}
		if line == "" {
			break
		}
		name, value, found := strings.Cut(line, ":")
		name, value = strings.ToLower(strings.TrimSpace(name)), strings.TrimSpace(value)
		if _, twice := given[name]; !found || twice || len(given) > mostTrailers {
			return malformedChunk("The trailer must have at most " + strconv.Itoa(mostTrailers) +
				" 'name:value' lines with unique names.")
		}
		given[name] = value
		if name != "x-amz-trailer-signature" {
			text.WriteString(name + ":" + value + "\n")
		}
	}
	if c.signed {
		sum := sha256.Sum256([]byte(text.String()))
		if err := c.check(given["x-amz-trailer-signature"], "AWS4-HMAC-SHA256-TRAILER", hex.EncodeToString(sum[:])); err != nil {
			return err
		}
	}
	delete(given, "x-amz-trailer-signature")
	if !maps.EqualFunc(given, c.checksums, func(string, hash.Hash) bool { return true }) {
		return malformedChunk("The trailer does not match the x-amz-trailer header.")
	}
	for name, h := range c.checksums {
		if err := checksum.Verify(strings.TrimPrefix(name, checksum.HeaderPrefix), h, given[name]); err != nil {
			return err
		}
	}
	return nil
}

// line reads to the next end of line.
func (c *chunks) line() (string, error) {
	line, err := c.body.ReadSlice('\n')
	if errors.Is(err, bufio.ErrBufferFull) {
		return "", malformedChunk("A chunk framing line is too long.")
	}
	if err != nil {
		return "", cutShort(err)
	}
	text, crlf := strings.CutSuffix(string(line[:len(line)-1]), "\r")
	if !crlf { // MinIO's clients end the trailer's checksum with "\n\r\n"
		if next, _ := c.body.Peek(3); len(next) == 3 && string(next[:2]) == "\r\n" {
			_, _ = c.body.Discard(2) // they are buffered
		}
	}
	return text, nil
}

// cutShort is the error of a read in the middle of the framing.
func cutShort(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return incompleteBody()
	}
	return err
}

func incompleteBody() error {
	return &aws.Error{Code: "IncompleteBody", Message: "The request body terminated unexpectedly", Status: http.StatusBadRequest}
}

func malformedChunk(message string) error {
	return &aws.Error{Code: "InvalidRequest", Message: message, Status: http.StatusBadRequest}
}
