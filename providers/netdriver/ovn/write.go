package ovn

import (
	"context"
	"fmt"

	"github.com/ovn-kubernetes/libovsdb/ovsdb"

	"github.com/mulgadc/spinifex/providers/netdriver"
	"github.com/mulgadc/spinifex/providers/netdriver/ovn/db/northbound"
)

// writer makes one transaction of changes.
type writer struct {
	db   *database
	have state
	// named are the names that new rows have within the transaction.
	named map[key]string
	// gone are the rows that go: what they refer to need not be told.
	gone map[key]bool
	// into are the references that rows get, out those that they lose, by column.
	into, out map[key]map[string][]any
	ops       []ovsdb.Operation
}

// write carries out changes in one transaction, behind the operations of first, and notes them in have.
func (db *database) write(ctx context.Context, have state, changes []change, first ...ovsdb.Operation) error {
	w := &writer{db: db, have: have, named: map[key]string{}, gone: map[key]bool{}, into: map[key]map[string][]any{}, out: map[key]map[string][]any{}, ops: first}
	inserts, err := w.build(changes)
	if err != nil {
		return err
	}
	results, err := db.transact(ctx, w.ops...)
	if err != nil {
		return err
	}
	for i, c := range inserts {
		c.uuid = results[len(first)+i].UUID.GoUUID
		have[c.key] = c.row
	}
	for _, c := range changes {
		switch {
		case c.op == netdriver.OpRemove:
			delete(have, c.key)
		case c.op == netdriver.OpChange || c.column != "":
			have[c.key] = c.row
		}
	}
	return nil
}

// build fills the operations: rows that are new, in the order that it returns, then all else.
func (w *writer) build(changes []change) (inserts []change, err error) {
	for _, c := range changes {
		if c.op == netdriver.OpAdd && c.column == "" {
			w.named[c.key] = fmt.Sprintf("r%d", len(w.named))
			inserts = append(inserts, c)
		}
		w.gone[c.key] = c.op == netdriver.OpRemove
	}
	for _, c := range changes {
		if err := w.references(c); err != nil {
			return nil, err
		}
	}
	for _, c := range inserts {
		data, err := w.data(c, idsOf(c.content))
		if err != nil {
			return nil, err
		}
		for column, members := range w.into[c.key] {
			data[column] = ovsdb.OvsSet{GoSet: members}
		}
		delete(w.into, c.key)
		w.ops = append(w.ops, ovsdb.Operation{Op: ovsdb.OperationInsert, Table: c.table, Row: data, UUIDName: w.named[c.key]})
	}
	w.mutate(w.out, ovsdb.MutateOperationDelete)
	for _, c := range changes {
		if c.column != "" || c.op == netdriver.OpAdd {
			continue
		}
		op := ovsdb.Operation{Op: ovsdb.OperationDelete, Table: c.table, Where: with(c.uuid)}
		if c.op == netdriver.OpChange {
			op.Op = ovsdb.OperationUpdate
			if op.Row, err = w.data(c, nil); err != nil {
				return nil, err
			}
		}
		w.ops = append(w.ops, op)
	}
	w.mutate(w.into, ovsdb.MutateOperationInsert)
	return inserts, nil
}

// references collects what a change means for the rows that refer to it.
func (w *writer) references(c change) error {
	if c.column != "" { // a reference by itself
		on := key{table: c.table, name: c.name}
		id, err := w.id(key{table: northbound.LogicalSwitchPortTable, name: c.member})
		if c.op == netdriver.OpRemove {
			if err != nil {
				id.GoUUID = c.uuid // a stray, which has no name
			}
			note(w.out, on, c.column, id)
			return nil
		}
		note(w.into, on, c.column, id)
		return err
	}
	home := w.db.tables[c.table].home
	if home == "" {
		return nil
	}
	was, there := w.have[c.key]
	if there && was.parent != (key{}) && (c.op == netdriver.OpRemove || was.parent != c.parent) {
		note(w.out, was.parent, home, ovsdb.UUID{GoUUID: was.uuid})
	}
	if c.op == netdriver.OpRemove || there && was.parent == c.parent {
		return nil
	}
	id, err := w.id(c.key)
	if err != nil {
		return err
	}
	note(w.into, c.parent, home, id)
	return nil
}

func note(refs map[key]map[string][]any, on key, column string, id ovsdb.UUID) {
	if refs[on] == nil {
		refs[on] = map[string][]any{}
	}
	refs[on][column] = append(refs[on][column], id)
}

// id names a row that is there, or is new in this transaction.
func (w *writer) id(k key) (ovsdb.UUID, error) {
	if name, ok := w.named[k]; ok {
		return ovsdb.UUID{GoUUID: name}, nil
	}
	if r, ok := w.have[k]; ok {
		return ovsdb.UUID{GoUUID: r.uuid}, nil
	}
	return ovsdb.UUID{}, fmt.Errorf("%s does not exist", k)
}

// data is a row as the database wants it.
func (w *writer) data(c change, ids map[string]string) (ovsdb.Row, error) {
	info, err := w.db.full.NewModelInfo(c.content)
	if err != nil {
		return nil, err
	}
	data, err := w.db.full.Mapper.NewRow(info, written(c.content)...)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", c.key, err)
	}
	if ids != nil {
		if data[externalIDs], err = ovsdb.NewOvsMap(ids); err != nil {
			return nil, err
		}
	}
	return data, nil
}

// mutate changes the references of rows that were there before.
func (w *writer) mutate(refs map[key]map[string][]any, how ovsdb.Mutator) {
	for on, columns := range refs {
		parent, ok := w.have[on]
		if !ok || w.gone[on] {
			continue
		}
		for column, members := range columns {
			w.ops = append(w.ops, ovsdb.Operation{
				Op: ovsdb.OperationMutate, Table: on.table, Where: with(parent.uuid),
				Mutations: []ovsdb.Mutation{*ovsdb.NewMutation(column, how, ovsdb.OvsSet{GoSet: members})},
			})
		}
	}
}

func with(uuid string) []ovsdb.Condition {
	return []ovsdb.Condition{ovsdb.NewCondition("_uuid", ovsdb.ConditionEqual, ovsdb.UUID{GoUUID: uuid})}
}
