package ovn

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"time"

	"github.com/ovn-kubernetes/libovsdb/model"
	"github.com/ovn-kubernetes/libovsdb/ovsdb"
)

const (
	// connectTimeout bounds an attempt to reach any of the endpoints; each has its share.
	connectTimeout = 10 * time.Second
	// transactTimeout bounds a transaction. That of a VPC with 10,000 ports takes seconds.
	transactTimeout = time.Minute
)

// database is a connection to an OVSDB server. When it was lost, or the server leads no more, the next transaction makes it anew.
type database struct {
	endpoints []string
	tls       *tls.Config
	tables    map[string]*table
	models    model.ClientDBModel

	server *session // nil before the first connection
	// full is the model with the schema that the server has.
	full model.DatabaseModel
}

func dial(ctx context.Context, name string, tables []*table, endpoints []string, conf *tls.Config) (*database, error) {
	db := &database{endpoints: endpoints, tls: conf, tables: map[string]*table{}}
	models := map[string]model.Model{}
	for _, t := range tables {
		db.tables[t.name] = t
		models[t.name] = t.model
	}
	var err error
	if db.models, err = model.NewClientDBModel(name, models); err != nil {
		return nil, err
	}
	return db, db.connect(ctx)
}

// connect connects to the first endpoint that answers, of a cluster to the leader: others may answer from the past.
func (db *database) connect(ctx context.Context) error {
	var errs []error
	for _, endpoint := range db.endpoints {
		one, cancel := context.WithTimeout(ctx, connectTimeout/time.Duration(len(db.endpoints)))
		err := db.use(one, endpoint)
		cancel()
		if err == nil {
			return nil
		}
		errs = append(errs, fmt.Errorf("%s: %w", endpoint, err))
	}
	return fmt.Errorf("the database %s cannot be reached: %w", db.models.Name(), errors.Join(errs...))
}

// use connects to an endpoint if it leads and has the schema that the driver knows.
func (db *database) use(ctx context.Context, endpoint string) error {
	s, err := openSession(ctx, endpoint, db.tls)
	if err != nil {
		return err
	}
	leads, err := s.leads(ctx, db.models.Name())
	if err == nil && !leads {
		err = errors.New("another cluster server is the leader")
	}
	var schema ovsdb.DatabaseSchema
	if err == nil {
		err = s.call(ctx, &schema, "get_schema", db.models.Name())
	}
	if err != nil {
		s.close()
		return err
	}
	full, faults := model.NewDatabaseModel(schema, db.models)
	if len(faults) > 0 {
		s.close()
		return fmt.Errorf("its schema is not supported by this driver: %w", errors.Join(faults...))
	}
	db.close()
	db.server, db.full = s, full
	return nil
}

func (db *database) close() {
	if db.server != nil {
		db.server.close()
	}
}

// transact carries out all operations or none. When the connection is lost on the way, it is not known which.
func (db *database) transact(ctx context.Context, ops ...ovsdb.Operation) ([]ovsdb.OperationResult, error) {
	ctx, cancel := context.WithTimeout(ctx, transactTimeout)
	defer cancel()
	look, done := context.WithTimeout(ctx, connectTimeout) // one that is silent must leave time for another
	leads, err := db.server.leads(look, db.models.Name())
	done()
	if err != nil || !leads {
		if err := db.connect(ctx); err != nil {
			return nil, err
		}
	}
	results, err := db.server.transact(ctx, db.models.Name(), ops...)
	if err != nil {
		return nil, fmt.Errorf("database %s: %w", db.models.Name(), err)
	}
	faults, err := ovsdb.CheckOperationResults(results, ops)
	if err == nil {
		return results, nil
	}
	errs := []error{fmt.Errorf("database %s: %w", db.models.Name(), err)}
	for _, f := range faults {
		errs = append(errs, f)
	}
	return nil, errors.Join(errs...)
}
