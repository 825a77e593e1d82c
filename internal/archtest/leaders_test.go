package archtest

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// TestEveryLeaderWritesUnderAFence wants the leaders that there are to be seen.
func TestEveryLeaderWritesUnderAFence(t *testing.T) {
	t.Parallel()
	found := map[string]bool{}
	for _, l := range repository(t).leaders() {
		found[l.file.Dir+"."+l.name] = l.fenced
	}
	for _, known := range []string{
		"domains/dns.Run", "domains/route53.RunRealizer", "domains/route53.RunVerifier", "domains/admission/quota.RunReconciler",
		"domains/iam.Run", "domains/network.RunReconcile", "internal/archtest/echo.runWorkers",
	} {
		assert.True(t, found[known], "%s: %v", known, found)
	}
}

func leaderCases() []violation {
	const loop = "package sts\nfunc (s *Service) Run() { controller.Run(ctx, options, s.begin) }\n"
	return []violation{
		{"a leader without a fence", "fenced-leaders", map[string]string{
			"domains/sts/loop.go": loop + "func (s *Service) begin(ctx context.Context, t *controller.Term) { s.bucket.Put(t.Token) }",
		}, []string{"domains/sts/loop.go:2: what the leader of Run writes has no fence"}},
		{"a leader that is no controller's", "fenced-leaders", map[string]string{
			"domains/sts/loop.go": "package sts\nfunc Run() { election.Lead(ctx, lease, log, func(_ context.Context, tok kvsync.Token) { b.Fence(ctx, Key, tok) }) }",
		}, []string{"domains/sts/loop.go:2: what the leader of Run writes has no fence"}},
		{"a leader with a fence", "fenced-leaders", map[string]string{
			"domains/sts/loop.go": loop + "func (s *Service) begin(ctx context.Context, t *controller.Term) { t.Fence(ctx, s.bucket) }",
		}, nil},
		{"a leader with a home bucket", "fenced-leaders", map[string]string{
			"domains/sts/loop.go": "package sts\n" +
				"func Run() { controller.Run(ctx, controller.Options{Home: b}, begin) }",
		}, nil},
		{"a leader with a writer", "fenced-leaders", map[string]string{
			"domains/sts/loop.go": "package sts\nfunc Run() { controller.Run(ctx, options, func(_ context.Context, t *controller.Term) { open(t.Token) }) }\n",
			"domains/sts/open.go": "package sts\nfunc open(tok kvsync.Token) { zones.Writer(ctx, class, Key, tok) }",
		}, nil},
	}
}
