package status

import (
	"context"
	"time"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/runtime/blobadmin"
	"github.com/mulgadc/spinifex/runtime/status/finding"
)

// doctorWait is how long spinifex doctor waits for the inventory.
const doctorWait = 20 * time.Second

// blobFindings reports missing and corrupt blobs and missing copies to the doctor.
func (s *ClusterStatus) blobFindings(ctx context.Context, cfg *config.Config, conn *messaging.Conn) []finding.Finding {
	const inspect = "spinifex objects status"
	failure := func(cause any) []finding.Finding {
		if len(s.Down) > 0 {
			return nil // the nodes that are down are the cause
		}
		return []finding.Finding{finding.Faultf(inspect, "cannot compare records with blobs: %v", cause)}
	}
	store, err := blobadmin.OpenBlobs(ctx, cfg, conn)
	if err != nil {
		return failure(err)
	}
	defer store.Close()
	inventory, fresh, err := blobadmin.CurrentInventory(ctx, conn, store, doctorWait)
	if err != nil {
		return failure(err)
	}
	var found []finding.Finding
	for _, loss := range inventory.Losses() {
		found = append(found, finding.Faultf(inspect, "%s", loss))
	}
	if len(s.Down) == 0 {
		for _, name := range inventory.Down {
			found = append(found, finding.Faultf(inspect, "node %s does not serve its blobs", name))
		}
		if inventory.MissingCopy > 0 {
			found = append(found,
				finding.Faultf(inspect, "%d blobs lack a copy, which is being restored", inventory.MissingCopy))
		}
	}
	if len(inventory.Errors) > 0 {
		found = append(found, failure(inventory.Errors[0])...)
	}
	if inventory.Unencrypted > 0 {
		found = append(found, finding.Warningf("spinifex objects encrypt",
			"%d blobs are not encrypted", inventory.Unencrypted))
	}
	if !fresh && !inventory.Taken.IsZero() {
		taken := inventory.Taken.Format(time.RFC3339)
		found = append(found, finding.Warningf(inspect, "the findings about blobs are from %s", taken))
	}
	return found
}
