package operator

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/runtime/objects"
)

// inventorySubject is where daemons are asked to compare records with blobs. Only they know the services' records.
const inventorySubject = "spinifex.objects.inventory"

const (
	parallelInventories = 4
	// inventoryTimeout bounds a daemon's work. The work outlasts a command's wait, so a later command can use it.
	inventoryTimeout = 30 * time.Minute
	// offerWait is how long a command waits for any daemon to offer to take an inventory.
	offerWait = 3 * time.Second
	// doctorWait and statusWait are how long spinifex doctor and spinifex objects status wait for the inventory.
	doctorWait = 20 * time.Second
	statusWait = 2 * time.Minute
	// scrubStartWait covers the election of a new leader.
	scrubStartWait    = 2 * time.Minute
	scrubPollInterval = 250 * time.Millisecond
)

type inventoryRequest struct {
	// Process is the daemon that must take the inventory. If it is empty, every daemon responds with its name.
	Process string `json:"process,omitempty"`
}

type inventoryResponse struct {
	Process   string             `json:"process"`
	Inventory *objects.Inventory `json:"inventory,omitempty"`
	Error     string             `json:"error,omitempty"`
}

// ServeInventories takes an inventory whenever a command requests one, until ctx ends.
func ServeInventories(ctx context.Context, conn *messaging.Conn, process string, scrubber *objects.Scrubber) error {
	handle := func(ctx context.Context, body []byte) ([]byte, error) {
		var request inventoryRequest
		if err := json.Unmarshal(body, &request); err != nil {
			return nil, err
		}
		response := inventoryResponse{Process: process}
		if request.Process == "" {
			return json.Marshal(response)
		}
		if request.Process != process {
			return nil, nil
		}
		ctx, cancel := context.WithTimeout(ctx, inventoryTimeout)
		defer cancel()
		inventory, err := scrubber.TakeInventory(ctx)
		response.Inventory = inventory
		if err != nil {
			response.Error = err.Error()
		}
		return json.Marshal(response)
	}
	return conn.AnswerParallel(ctx, inventorySubject, parallelInventories, handle)
}

func requestInventory(ctx context.Context, conn *messaging.Conn, process string,
	wait time.Duration) (response inventoryResponse, err error) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	request, err := json.Marshal(inventoryRequest{Process: process})
	if err != nil {
		return response, err
	}
	reply, err := conn.AskOwner(ctx, inventorySubject, process, request)
	if err != nil {
		return response, err
	}
	return response, json.Unmarshal(reply, &response)
}

// currentInventory requests an inventory from a daemon. If none arrives in time, it returns the last stored inventory,
// and fresh is false.
func currentInventory(ctx context.Context, conn *messaging.Conn, store *objects.Store,
	wait time.Duration) (inventory *objects.Inventory, fresh bool, err error) {
	response, err := requestInventory(ctx, conn, "", offerWait)
	if err == nil {
		response, err = requestInventory(ctx, conn, response.Process, wait)
	}
	switch {
	case err != nil:
		inventory, err = store.LastInventory(ctx)
		return inventory, false, err
	case response.Inventory == nil:
		return &objects.Inventory{Errors: []string{response.Error}}, true, nil
	}
	return response.Inventory, true, nil
}

// BlobStatus returns the state of the object store, with an inventory. That is fresh if a daemon took it for
// this call, and otherwise the last stored one.
func BlobStatus(ctx context.Context, cfg *config.Config,
	conn *messaging.Conn) (status *objects.Status, fresh bool, err error) {
	store, err := OpenBlobs(ctx, cfg, conn)
	if err != nil {
		return nil, false, err
	}
	defer store.Close()
	status, err = store.Status(ctx)
	if err != nil {
		return nil, false, err
	}
	inventory, fresh, err := currentInventory(ctx, conn, store, statusWait)
	if err != nil {
		return nil, false, err
	}
	status.AddInventory(inventory)
	return status, fresh, nil
}

// blobFindings reports missing and corrupt blobs and missing copies to the doctor.
func (s *ClusterStatus) blobFindings(ctx context.Context, cfg *config.Config, conn *messaging.Conn) []Finding {
	const inspect = "spinifex objects status"
	failure := func(cause any) []Finding {
		if len(s.Down) > 0 {
			return nil // the nodes that are down are the cause
		}
		return []Finding{faultf(inspect, "cannot compare records with blobs: %v", cause)}
	}
	store, err := OpenBlobs(ctx, cfg, conn)
	if err != nil {
		return failure(err)
	}
	defer store.Close()
	inventory, fresh, err := currentInventory(ctx, conn, store, doctorWait)
	if err != nil {
		return failure(err)
	}
	var found []Finding
	for _, loss := range inventory.Losses() {
		found = append(found, faultf(inspect, "%s", loss))
	}
	if len(s.Down) == 0 {
		for _, name := range inventory.Down {
			found = append(found, faultf(inspect, "node %s does not serve its blobs", name))
		}
		if inventory.MissingCopy > 0 {
			found = append(found,
				faultf(inspect, "%d blobs lack a copy, which is being restored", inventory.MissingCopy))
		}
	}
	if len(inventory.Errors) > 0 {
		found = append(found, failure(inventory.Errors[0])...)
	}
	if inventory.Unencrypted > 0 {
		found = append(found, warningf("spinifex objects encrypt", "%d blobs are not encrypted", inventory.Unencrypted))
	}
	if !fresh && !inventory.Taken.IsZero() {
		taken := inventory.Taken.Format(time.RFC3339)
		found = append(found, warningf(inspect, "the findings about blobs are from %s", taken))
	}
	return found
}

// ScrubBlobs requests a scrub. If progress is not nil, it waits for the scrub to finish, calls progress periodically,
// and returns the result.
func ScrubBlobs(ctx context.Context, cfg *config.Config, conn *messaging.Conn,
	progress func(*objects.Scrub)) (*objects.Scrub, error) {
	store, err := OpenBlobs(ctx, cfg, conn)
	if err != nil {
		return nil, err
	}
	defer store.Close()
	request, err := store.RequestScrub(ctx)
	if err != nil || progress == nil {
		return &objects.Scrub{Request: request}, err
	}
	return waitForScrub(ctx, store, request, progress)
}

// EncryptBlobs encrypts the blobs of earlier releases, or waits for the scrub that is already doing so. It returns the
// scrub and the number of blobs that are still not encrypted.
func EncryptBlobs(ctx context.Context, cfg *config.Config, conn *messaging.Conn,
	progress func(*objects.Scrub)) (scrub *objects.Scrub, left int64, err error) {
	store, err := OpenBlobs(ctx, cfg, conn)
	if err != nil {
		return nil, 0, err
	}
	defer store.Close()
	request, err := store.RequestEncryption(ctx)
	if err != nil {
		return nil, 0, err
	}
	if scrub, err = waitForScrub(ctx, store, request, progress); err != nil {
		return nil, 0, err
	}
	left, err = store.CountUnencrypted(ctx)
	return scrub, left, err
}

func waitForScrub(ctx context.Context, store *objects.Store, request uint64,
	progress func(*objects.Scrub)) (*objects.Scrub, error) {
	requested := time.Now()
	ticker := time.NewTicker(scrubPollInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-ticker.C:
		}
		scrub, err := store.LastScrub(ctx)
		switch {
		case err != nil:
			return nil, fmt.Errorf("%w; the scrub continues, see spinifex objects status", err)
		case scrub.Request >= request && !scrub.Finished.IsZero():
			return scrub, nil
		case scrub.Request >= request:
			progress(scrub)
		case time.Since(requested) > scrubStartWait:
			return nil, errors.New("the scrub was requested but has not started yet: see spinifex locks show " +
				objects.ScrubLease)
		}
	}
}
