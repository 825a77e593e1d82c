package seaweed

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/providers/objectstore"
	"github.com/mulgadc/spinifex/providers/objectstore/replicated"
)

const (
	// Masters is the number of nodes that run a master, and so the least that a cluster has.
	Masters = 3
	copies  = 2
	// patience is how long a chunk is retried: long enough for the masters to elect a leader.
	patience     = 30 * time.Second
	askTimeout   = 3 * time.Second
	locationsTTL = 10 * time.Second
)

// Member is a node of the SeaweedFS cluster.
type Member struct {
	// Addr has the first of its four ports: HTTP and gRPC of the master, HTTP and gRPC of the volume server.
	Addr netip.AddrPort
	Node *replicated.Node
}

func (m Member) volumeServer() string {
	return netip.AddrPortFrom(m.Addr.Addr(), m.Addr.Port()+2).String()
}

// Cluster is the client of the masters and volume servers.
type Cluster struct {
	members   []Member
	transport http.RoundTripper
	master    atomic.Int64 // the index of the one that answered last
	locations sync.Map     // volume id to location
}

type location struct {
	replicas []Member
	at       time.Time
}

// NewCluster returns the client of a cluster. Its first members are the masters.
func NewCluster(members []Member, transport http.RoundTripper) *Cluster {
	return &Cluster{members: members, transport: transport}
}

// masters are three, or one while nodes are missing: SeaweedFS refuses an even number.
func (c *Cluster) masters() []Member {
	if len(c.members) < Masters {
		return c.members[:1]
	}
	return c.members[:Masters]
}

// permanent marks an error that retry gives up on.
type permanent struct{ error }

func retry(ctx context.Context, try func(attempt int) error) error {
	deadline := time.Now().Add(patience)
	for attempt := 0; ; attempt++ {
		err := try(attempt)
		if final, ok := errors.AsType[permanent](err); ok {
			return final.error
		}
		if err == nil || time.Now().After(deadline) {
			return err
		}
		select {
		case <-ctx.Done():
			return errors.Join(context.Cause(ctx), err)
		case <-time.After(min(time.Duration(attempt)*20*time.Millisecond, 500*time.Millisecond)):
		}
	}
}

var (
	errNoChunk = errors.New("not found")
	// errServer is how a volume server reports a chunk that it cannot read or whose CRC is wrong.
	errServer = errors.New("internal server error")
	// errStuckChunk is a damaged chunk that its server neither deletes nor overwrites, for example on a full disk.
	errStuckChunk = errors.New("cannot delete a damaged chunk")
)

func (c *Cluster) send(ctx context.Context, method, target, byteRange string, body []byte) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, "https://"+target, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/octet-stream")
	if byteRange != "" {
		req.Header.Set("Range", byteRange)
	}
	resp, err := c.transport.RoundTrip(req)
	if err == nil && resp.StatusCode/100 != 2 {
		defer resp.Body.Close()
		text, _ := io.ReadAll(io.LimitReader(resp.Body, 512)) // only for the message
		switch resp.StatusCode {
		case http.StatusNotFound:
			err = errNoChunk
		case http.StatusInternalServerError:
			err = fmt.Errorf("%w %s", errServer, text)
		default:
			err = fmt.Errorf("%s %s", resp.Status, text)
		}
	}
	if err != nil {
		return nil, unavailable(fmt.Errorf("SeaweedFS: %s %s: %w", method, target, err))
	}
	return resp, nil
}

func (c *Cluster) call(ctx context.Context, method, target string, body []byte, out any) error {
	resp, err := c.send(ctx, method, target, "", body)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if out == nil {
		return nil
	}
	return unavailable(json.NewDecoder(resp.Body).Decode(out))
}

func (c *Cluster) ask(ctx context.Context, target string, out any) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	return c.call(ctx, http.MethodGet, target, nil, out)
}

// askMaster asks one master, which forwards to the leader. After a failure the next call asks another.
func (c *Cluster) askMaster(ctx context.Context, path string, out any) error {
	i, masters := c.master.Load(), c.masters()
	err := c.ask(ctx, masters[i].Addr.String()+path, out)
	if err != nil {
		c.master.CompareAndSwap(i, (i+1)%int64(len(masters)))
	}
	return err
}

// volumeOf returns the volume of a file id such as "3,01637037d6"; no volume has the id 0.
func volumeOf(id string) uint32 {
	text, _, _ := strings.Cut(id, ",")
	volume, _ := strconv.ParseUint(text, 10, 32)
	return uint32(volume)
}

// volumes asks the volume servers themselves what they have, which works without a leader among the masters. The error
// is of those that do not answer.
func (c *Cluster) volumes(ctx context.Context) (map[uint32][]Member, error) {
	var wg sync.WaitGroup
	answers := make([]struct{ Volumes []struct{ ID uint32 } }, len(c.members))
	errs := make([]error, len(c.members))
	for i, m := range c.members {
		wg.Go(func() { errs[i] = c.ask(ctx, m.volumeServer()+"/status", &answers[i]) })
	}
	wg.Wait()
	volumes := map[uint32][]Member{}
	for i, m := range c.members {
		for _, v := range answers[i].Volumes {
			volumes[v.ID] = append(volumes[v.ID], m)
		}
	}
	for id, replicas := range volumes {
		c.locations.Store(id, location{replicas, time.Now()})
	}
	return volumes, errors.Join(errs...)
}

// known returns where a volume was last seen.
func (c *Cluster) known(volume uint32) location {
	value, _ := c.locations.Load(volume)
	found, _ := value.(location)
	return found
}

// replicas returns all servers of a volume, or an error when it lacks a copy.
func (c *Cluster) replicas(ctx context.Context, volume uint32) ([]Member, error) {
	if found := c.known(volume); len(found.replicas) >= copies && time.Since(found.at) < locationsTTL {
		return found.replicas, nil
	}
	type server struct{ URL string }
	var answer struct{ Locations []server }
	if err := c.askMaster(ctx, fmt.Sprint("/dir/lookup?volumeId=", volume), &answer); err != nil {
		// After a restart, a master that does not lead learns of the volumes later than the others.
		if volumes, _ := c.volumes(ctx); len(volumes[volume]) >= copies {
			return volumes[volume], nil
		}
		return nil, err
	}
	replicas := slices.DeleteFunc(slices.Clone(c.members), func(m Member) bool {
		return !slices.Contains(answer.Locations, server{m.volumeServer()})
	})
	if len(replicas) < copies {
		return nil, unavailable(fmt.Errorf("SeaweedFS volume %d has %d of %d copies", volume, len(replicas), copies))
	}
	c.locations.Store(volume, location{replicas, time.Now()})
	return replicas, nil
}

func suspect(m Member) bool { return m.Node.Suspect() }

// assign returns a new file id on servers that are up and have space. SeaweedFS itself looks at its disks only once a
// minute, in which uploads would use up the nodes' reserves.
func (c *Cluster) assign(ctx context.Context, blob objectstore.Info, size, attempt int) (string, []Member, error) {
	const avoidSuspects = 20 // attempts, after which a node that failed is given another chance
	if attempt == 1 && c.full(ctx, blob, size) {
		return "", nil, permanent{fmt.Errorf("%w: fewer than %d nodes have space", objectstore.ErrFull, copies)}
	}
	var answer struct{ Fid string }
	if err := c.askMaster(ctx, "/dir/assign", &answer); err != nil {
		return "", nil, err
	}
	replicas, err := c.replicas(ctx, volumeOf(answer.Fid))
	for _, m := range replicas {
		if attempt < avoidSuspects && suspect(m) {
			return "", nil, unavailable(fmt.Errorf("the node at %s is not responding", m.Addr.Addr()))
		}
		if err := m.checkSpace(ctx, blob, size); err != nil {
			return "", nil, err
		}
	}
	return answer.Fid, replicas, err
}

// checkSpace returns objectstore.ErrFull unless size bytes of a blob fit. The zero blob stands for bulk data.
func (m Member) checkSpace(ctx context.Context, blob objectstore.Info, size int) error {
	space, err := m.Node.SpaceFor(ctx, blob.Key, blob.Size)
	if err == nil && space.Free < int64(size)+chunkSize { // the volume server stops a chunk before its reserve
		err = fmt.Errorf("%w: the node at %s has %d bytes free", objectstore.ErrFull, m.Addr.Addr(), space.Free)
	}
	return err
}

func (c *Cluster) full(ctx context.Context, blob objectstore.Info, size int) bool {
	full := 0
	for _, m := range c.members {
		if !suspect(m) && errors.Is(m.checkSpace(ctx, blob, size), objectstore.ErrFull) {
			full++
		}
	}
	return full > 0 && len(c.members)-full < copies
}

// ownCopy addresses a chunk on one server, which then does not pass a change on to the other replicas.
func (m Member) ownCopy(id string) string { return m.volumeServer() + "/" + id + "?type=replicate" }

// write returns once the chunk is on the disks of all replicas.
func (c *Cluster) write(ctx context.Context, id string, replicas []Member, chunk []byte) error {
	var all errgroup.Group
	for _, m := range replicas {
		all.Go(func() error {
			var stored struct{ Size int }
			if err := c.call(ctx, http.MethodPut, m.ownCopy(id), chunk, &stored); err != nil {
				return err
			}
			if stored.Size != len(chunk) {
				return unavailable(fmt.Errorf("%s stored %d of %d bytes", m.volumeServer(), stored.Size, len(chunk)))
			}
			return m.Node.SyncVolume(ctx, volumeOf(id))
		})
	}
	return all.Wait()
}

func (c *Cluster) delete(ctx context.Context, id string) error {
	replicas, err := c.replicas(ctx, volumeOf(id))
	var stuck error
	for _, m := range replicas {
		if suspect(m) {
			return unavailable(fmt.Errorf("the node at %s is not responding", m.Addr.Addr()))
		}
		if err := c.deleteFrom(ctx, m, id); errors.Is(err, errStuckChunk) {
			stuck = err
		} else if err != nil {
			return err
		}
	}
	return cmp.Or(err, stuck)
}

// deleteFrom deletes a chunk on one server. SeaweedFS responds 404 for a chunk with a wrong CRC too, and keeps it. Such
// a chunk can be deleted once it is overwritten.
func (c *Cluster) deleteFrom(ctx context.Context, m Member, id string) error {
	err := c.call(ctx, http.MethodDelete, m.ownCopy(id), nil, nil)
	if !errors.Is(err, errNoChunk) {
		return err
	}
	err = c.call(ctx, http.MethodHead, m.volumeServer()+"/"+id, nil, nil)
	if errors.Is(err, errNoChunk) {
		return nil
	}
	if err != nil && !errors.Is(err, errServer) {
		return err
	}
	if err := c.call(ctx, http.MethodPut, m.ownCopy(id), []byte{0}, nil); err != nil {
		return fmt.Errorf("%w: %s on %s: %w", errStuckChunk, id, m.volumeServer(), err)
	}
	return c.call(ctx, http.MethodDelete, m.ownCopy(id), nil, nil)
}

// read opens a range of a chunk on any server that has it.
func (c *Cluster) read(ctx context.Context, id string, offset, length int64) (io.ReadCloser, error) {
	volume := volumeOf(id)
	if known := c.known(volume).replicas; len(known) > 0 {
		if body, err := c.readFrom(ctx, known[int(volume)%len(known)], id, offset, length); err == nil {
			return body, nil
		}
	}
	volumes, err := c.volumes(ctx) // also forgets the server that has just failed
	for _, m := range volumes[volume] {
		body, failed := c.readFrom(ctx, m, id, offset, length)
		if failed == nil {
			return body, nil
		}
		err = errors.Join(err, failed)
	}
	return nil, errors.Join(unavailable(fmt.Errorf("no SeaweedFS server has the chunk %s", id)), err)
}

func (c *Cluster) readFrom(ctx context.Context, m Member, id string, offset, length int64) (io.ReadCloser, error) {
	byteRange := fmt.Sprintf("bytes=%d-%d", offset, offset+length-1)
	resp, err := c.send(ctx, http.MethodGet, m.volumeServer()+"/"+id, byteRange, nil)
	if err != nil {
		return nil, err
	}
	if resp.ContentLength != length {
		return nil, errors.Join(fmt.Errorf("%s of %s has %d bytes", byteRange, id, resp.ContentLength),
			resp.Body.Close())
	}
	return resp.Body, nil
}
