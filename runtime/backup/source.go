package backup

import (
	"context"
	"fmt"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/runtime/status"
)

// CheckBackupSource returns an error if a backup of the running cloud would read a copy that is known to be damaged.
func CheckBackupSource(ctx context.Context, cfg *config.Config, conn *messaging.Conn) error {
	cloud, err := status.InspectCluster(ctx, cfg, conn)
	if err != nil {
		return err
	}
	for _, b := range cloud.Buckets {
		for _, name := range b.Damaged {
			if len(b.Copies) == 0 || name == b.Leader {
				return fmt.Errorf("the copy of %s on %s is damaged, so a backup would lack records: "+
					"see spinifex doctor", b.Bucket, name)
			}
		}
	}
	return nil
}
