package sessionapi

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

func TestSplit(t *testing.T) {
	for command, want := range map[string][]string{
		" ls  -l\r\n": {"ls", "-l"}, `sh -c 'echo "$A" \n'`: {"sh", "-c", `echo "$A" \n`},
		`a\ b "" "c\"\n"d`: {"a b", "", `c"\nd`}, "": nil, `a "b`: nil, `a\`: nil, "a\x00": nil,
	} {
		got, err := Split(command)
		assert.Equal(t, want, got, command)
		assert.Equal(t, want == nil, err != nil, command)
	}
}

func TestTicketsAreBoundedAndExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tickets := NewTickets("n1")
		var token string
		for range maxTickets {
			token, _ = tickets.Issue(Ticket{Account: "a"})
		}
		_, err := tickets.Issue(Ticket{Account: "a"})
		assert.ErrorContains(t, err, "Throttling")
		_, err = tickets.Issue(Ticket{Account: "b"})
		assert.NoError(t, err)
		<-time.After(ticketLife + time.Second)
		assert.Nil(t, tickets.Redeem(token))
		_, err = tickets.Issue(Ticket{Account: "a"})
		assert.NoError(t, err)
	})
}

func TestAnIDLeadsToItsDaemon(t *testing.T) {
	id := NewTickets("n1").NewID(strings.Repeat("u", 64))
	assert.LessOrEqual(t, len(id), 96, "the model's bound")
	mark, ok := MarkOf(id)
	assert.True(t, ok)
	assert.Equal(t, Mark("n1"), mark)
	assert.NotEqual(t, Mark("n2"), mark)
	for _, bad := range []string{"", "ada-0123456789abcdef0", id + "."} {
		_, ok := MarkOf(bad)
		assert.False(t, ok, bad)
	}
}

// fleet notes its commands, which run until they are killed.
type fleet struct {
	machinesapi.Streams
	ran []string
}

func (f *fleet) Run(ctx context.Context, _, name string, p machinesapi.Process) (int, error) {
	f.ran = append(f.ran, name+" "+p.Args[0])
	<-ctx.Done()
	return 0, ctx.Err()
}

type closed struct{ machinesapi.Streams }

func (closed) Run(context.Context, string, string, machinesapi.Process) (int, error) {
	return 0, errors.New("closed to gateways")
}

func TestARedeemedTicketRunsOnceUntilItsAccountEndsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tickets, machines := NewTickets("n1"), &fleet{}
		run := func(account, name string) error {
			_, err := Relay{closed{}, tickets, machines}.Run(t.Context(), account, name, machinesapi.Process{Args: []string{"other"}})
			return err
		}
		issue := func(id string) string {
			token, err := tickets.Issue(Ticket{Session: id, Account: "a", Machine: "i-1", Args: []string{"sh"}})
			require.NoError(t, err)
			return token
		}
		token := issue("s1")
		assert.ErrorIs(t, run("a", streamPrefix+"s1"), errEnded, "not redeemed")
		stream := tickets.Redeem(token).Stream
		assert.ErrorIs(t, run("b", stream), errEnded)
		assert.ErrorContains(t, run("a", "i-1"), "closed to gateways")

		ended := make(chan error, 1)
		go func() { ended <- run("a", stream) }()
		<-time.After(2 * ticketLife)
		unopened := issue("s2") // which clears out what has expired
		assert.ErrorIs(t, run("a", stream), errEnded, "a second time")
		tickets.End("b", "s1")
		synctest.Wait()
		assert.Empty(t, ended)
		tickets.End("a", "s1")
		assert.ErrorIs(t, <-ended, errEnded)
		assert.Equal(t, []string{"i-1 sh"}, machines.ran)

		tickets.End("a", "s2")
		assert.Nil(t, tickets.Redeem(unopened))
		assert.Empty(t, tickets.byToken)
	})
}
