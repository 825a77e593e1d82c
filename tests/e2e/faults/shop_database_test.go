package faults

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws/session"
	"github.com/aws/aws-sdk-go/service/ec2"
	"github.com/aws/aws-sdk-go/service/rds"
	"github.com/aws/aws-sdk-go/service/secretsmanager"
	"github.com/lib/pq"
	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/rdslab"
)

// invalidPassword is PostgreSQL's error code.
const invalidPassword = "28P01"

// database reaches the shop's database by its name, with the password that Secrets Manager keeps.
type database struct {
	endpoint rdslab.Endpoint
	secret   string
	gateway  func() *session.Session
	password atomic.Pointer[string]
}

func newDatabase(t *testing.T, s *shop) *database {
	user := &rdslab.User{T: t, Lab: s.Lab, CA: s.ca}
	d := &database{endpoint: user.Endpoint(s.outputs["Database"], "5432"), secret: s.outputs["Secret"]}
	d.gateway = s.inTurn()
	d.endpoint.Timeout = 5 * time.Second
	d.password.Store(new("unknown"))
	machinelab.Await(t, func() (bool, string) {
		_, err := d.query(t.Context(), `CREATE TABLE IF NOT EXISTS orders (id text PRIMARY KEY);
			CREATE TABLE IF NOT EXISTS entries (id text PRIMARY KEY)`)
		return err == nil, fmt.Sprint(err)
	})
	return d
}

// query runs SQL in a new session. It reads the secret only when the password is rejected, as applications do.
func (d *database) query(ctx context.Context, query string) (string, error) {
	value, err := d.endpoint.As(rdslab.Master, *d.password.Load()).Try(query)
	if rejected, ok := errors.AsType[*pq.Error](err); !ok || rejected.Code != invalidPassword {
		return value, err
	}
	in := &secretsmanager.GetSecretValueInput{SecretId: &d.secret}
	out, err := secretsmanager.New(d.gateway()).GetSecretValueWithContext(ctx, in)
	if err != nil {
		return "", err
	}
	var secret struct{ Password string }
	if err := json.Unmarshal([]byte(*out.SecretString), &secret); err != nil {
		return "", err
	}
	// The connection string quotes the password.
	d.password.Store(new(strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(secret.Password)))
	return d.endpoint.As(rdslab.Master, *d.password.Load()).Try(query)
}

// rows returns a client that inserts rows.
func (d *database) rows() *client {
	c := apiClient("SQL")
	c.send = func(ctx context.Context, id string) (string, error) {
		return id, failure(d.query(ctx, "INSERT INTO entries VALUES ('"+id+"')"))
	}
	c.stored = func(ctx context.Context) ([]string, error) {
		ids, err := d.query(ctx, "SELECT string_agg(id, ' ') FROM entries")
		return strings.Fields(ids), err
	}
	return c
}

// arrivals returns a client that succeeds whenever more orders have reached the database.
func (d *database) arrivals() *client {
	c := watchCount("order", func(ctx context.Context) (int, error) {
		count, err := d.query(ctx, "SELECT count(*) FROM orders")
		if err != nil {
			return 0, err
		}
		return strconv.Atoi(count)
	})
	c.every = 2 * time.Second
	return c
}

// requireServersReachable connects to the standby too. No client uses its address until a failover.
func (s *shop) requireServersReachable(t *testing.T) {
	t.Helper()
	defer s.describeFailure(t)
	interfaces, err := s.databaseInterfaces()
	require.NoError(t, err)
	require.Len(t, interfaces, 2)
	for _, nic := range interfaces {
		require.NotNil(t, nic.Association, "%s has no public address", *nic.NetworkInterfaceId)
		address := net.JoinHostPort(*nic.Association.PublicIp, s.database.endpoint.Port)
		machinelab.Await(t, func() (bool, string) {
			conn, err := net.DialTimeout("tcp", address, 5*time.Second)
			if err != nil {
				return false, err.Error()
			}
			return conn.Close() == nil, address
		})
	}
}

func (s *shop) databaseInterfaces() ([]*ec2.NetworkInterface, error) {
	out, err := ec2.New(s.admin).DescribeNetworkInterfaces(&ec2.DescribeNetworkInterfacesInput{Filters: []*ec2.Filter{
		{Name: new("description"), Values: []*string{new("RDSNetworkInterface")}},
	}})
	return out.NetworkInterfaces, err
}

// describeDatabase shows each step from the database's name to its servers, for the log of a failure.
func (s *shop) describeDatabase() string {
	var text strings.Builder
	events, err := rds.New(s.admin).DescribeEvents(&rds.DescribeEventsInput{})
	fmt.Fprintln(&text, "events, error:", err)
	for _, e := range events.Events {
		fmt.Fprintln(&text, e.Date.Format(time.TimeOnly), *e.Message)
	}
	interfaces, err := s.databaseInterfaces()
	fmt.Fprintln(&text, "interfaces, error:", err)
	for _, nic := range interfaces {
		if nic.Association != nil {
			endpoint := s.database.endpoint.As(rdslab.Master, *s.database.password.Load())
			endpoint.Addr = *nic.Association.PublicIp
			_, err := endpoint.Try("SELECT 1")
			fmt.Fprintln(&text, *nic.NetworkInterfaceId, *nic.PrivateIpAddress, endpoint.Addr, "error:", err)
		}
	}
	for i, n := range s.Nodes {
		reply, err := dns.Exchange(new(dns.Msg).SetQuestion(s.database.endpoint.Host+".", dns.TypeA), n.DNS)
		if err == nil {
			fmt.Fprintln(&text, n.Name(), "resolves", reply.Answer)
		}
		line := append(s.Hosts[i].Command(), "sh", "-c", "ip -4 neigh show proxy; ip -4 route")
		out, err := exec.Command(line[0], line[1:]...).CombinedOutput()
		fmt.Fprintf(&text, "%s routes, error: %v\n%s", n.Name(), err, out)
	}
	return text.String()
}
