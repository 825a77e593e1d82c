package eks

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/lifecycle/controller"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// errRelieved ends a pass whose duty has ended meanwhile.
var errRelieved = errors.New("the cluster is being deleted")

// leader is one term of a duty's lease. Only its passes use it.
type leader struct {
	*Service
	duty  duty
	term  *controller.Term
	fence *kvstore.Fence
	// view is read at the start of a pass and after each write.
	view
}

func (l *leader) relieved(c *cluster) bool {
	return c == nil || !l.duty.teardown && c.Status != creating && !c.serving()
}

func (l *leader) refresh(ctx context.Context) error {
	now, err := l.records.Read(ctx, l.duty.account)
	if err != nil {
		return err
	}
	c := records.Find[cluster](now, l.duty.cluster)
	if err := now.Fault(); err != nil || l.relieved(c) {
		return cmp.Or(err, errRelieved)
	}
	l.view = view{now, c}
	return nil
}

// write changes records through the fence. decide may be called several times.
func (l *leader) write(ctx context.Context, decide func(*change)) error {
	account := l.duty.account
	_, err := records.Change(ctx, l.records, func(tx *records.Tx) (none, error) {
		tx.Guard(l.fence)
		c := &change{tx, &aws.Call{Account: account, Region: l.Region}, records.Edit[cluster](tx, account, l.duty.cluster)}
		if err := c.now().Fault(); err != nil || l.relieved(c.cluster) {
			return none{}, cmp.Or(err, errRelieved)
		}
		decide(c)
		return none{}, nil
	}, account)
	if err != nil {
		return err
	}
	return l.refresh(ctx)
}

func sameJSON(a, b any) bool {
	x, errX := json.Marshal(a)
	y, errY := json.Marshal(b)
	return errX == nil && errY == nil && bytes.Equal(x, y)
}

// amend changes the current version of a record, if it still exists.
func amend[T any, P pointer[T]](ctx context.Context, l *leader, seen P, modify func(P)) error {
	return l.write(ctx, func(c *change) {
		if r := records.Edit[T, P](c.Tx, l.duty.account, seen.base().ID); r != nil {
			modify(r)
			c.Put(r)
		}
	})
}

// conclude is amend for a verdict, which is dropped if a call has changed the record since it was seen.
func conclude[T any, P pointer[T]](ctx context.Context, l *leader, seen P, modify func(*change, P)) error {
	return l.write(ctx, func(c *change) {
		if r := records.Edit[T, P](c.Tx, l.duty.account, seen.base().ID); r != nil && r.base().Serial == seen.base().Serial {
			modify(c, r)
			c.Put(r)
		}
	})
}

// issuesOf puts an error before the account's users; nil is no issue.
func issuesOf(code string, err error) []issue {
	if err == nil {
		return nil
	}
	return []issue{{code, fmt.Sprintf("%.1000s", err)}}
}
