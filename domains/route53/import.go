package route53

import (
	"context"
	"fmt"
	"slices"
	"strings"

	api "github.com/mulgadc/spinifex/foundation/aws/api/route53"
)

// Import asks for a zone file to be added to a hosted zone.
type Import struct {
	Account string
	// Zone is the id of the hosted zone, or its name if the account has one zone of that name.
	Zone string
	File []byte
	// Overwrite replaces record sets that exist with other values; without it they refuse the import.
	Overwrite bool
	// DryRun checks everything and changes nothing.
	DryRun bool
}

// Imported is the outcome of an Import.
type Imported struct {
	Zone string `json:"zone"`
	// Written are the record sets that were created or replaced, and Unchanged counts those that were there already.
	Written   []api.ResourceRecordSet `json:"written"`
	Unchanged int                     `json:"unchanged"`
	// Notes say what of the file was left out or adjusted.
	Notes []string `json:"notes"`
}

// Import adds the record sets of a BIND zone file to a hosted zone in one change, all or none.
func (s *Service) Import(ctx context.Context, in Import) (*Imported, error) {
	z, err := s.findZone(ctx, in.Account, in.Zone)
	if err != nil {
		return nil, err
	}
	if z.Service != nil {
		return nil, managedElsewhere(z)
	}
	file, err := parseZoneFile(z.Name, in.File)
	if err != nil {
		return nil, err
	}
	action := actionCreate
	if in.Overwrite {
		action = actionUpsert
	}
	out := &Imported{Zone: z.ID, Notes: append([]string{}, file.notes.texts...)}
	_, err = s.editZone(ctx, in.Account, z.ID, func(z *zoneRecord) error {
		c, err := s.contentOf(ctx, z)
		if err != nil {
			return err
		}
		out.Written = []api.ResourceRecordSet{}
		for _, set := range file.sets {
			if !slices.ContainsFunc(c.at(set.Name), func(have recordSet) bool { return sameSet(&have, &set) }) {
				out.Written = append(out.Written, encodeSet(&set))
			}
		}
		b := decodeBatch(views(out.Written, func(set api.ResourceRecordSet) api.Change {
			return api.Change{Action: &action, ResourceRecordSet: &set}
		}))
		b.unbounded = true
		z.advance()
		if err := s.applyBatch(ctx, z, b); err != nil || !in.DryRun && len(b.changes) > 0 {
			return err
		}
		return errUnchanged
	})
	out.Unchanged = len(file.sets) - len(out.Written)
	return out, err
}

func (s *Service) findZone(ctx context.Context, account, idOrName string) (*zoneRecord, error) {
	zones, err := s.listZones(ctx, account)
	if err != nil {
		return nil, err
	}
	name, _ := canonicalName(idOrName)
	id := strings.TrimPrefix(idOrName, zonePrefix)
	zones = slices.DeleteFunc(zones, func(z *zoneRecord) bool { return z.ID != id && z.Name != name })
	switch len(zones) {
	case 0:
		return nil, fmt.Errorf("account %s has no hosted zone %s: create it with aws route53 create-hosted-zone",
			account, idOrName)
	case 1:
		return zones[0], nil
	}
	return nil, fmt.Errorf("several hosted zones are named %s: specify one of the ids %v",
		name, views(zones, func(z *zoneRecord) string { return z.ID }))
}
