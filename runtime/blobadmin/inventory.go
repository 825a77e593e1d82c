package blobadmin

import (
	"context"
	"encoding/json"
	"time"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/runtime/objects"
)

// inventorySubject is where daemons are asked to compare records with blobs. Only they know the services' records.
const inventorySubject = "spinifex.objects.inventory"

const (
	parallelInventories = 4
	// InventoryTimeout bounds a daemon's work. The work outlasts a command's wait, so a later command can use it.
	InventoryTimeout = 30 * time.Minute
	// offerWait is how long a command waits for any daemon to offer to take an inventory.
	offerWait = 3 * time.Second
	// statusWait is how long spinifex objects status waits for the inventory.
	statusWait = 2 * time.Minute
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
		ctx, cancel := context.WithTimeout(ctx, InventoryTimeout)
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

// CurrentInventory requests an inventory from a daemon. If none arrives in time, it returns the last stored inventory,
// and fresh is false.
func CurrentInventory(ctx context.Context, conn *messaging.Conn, store *objects.Store,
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
	inventory, fresh, err := CurrentInventory(ctx, conn, store, statusWait)
	if err != nil {
		return nil, false, err
	}
	status.AddInventory(inventory)
	return status, fresh, nil
}
