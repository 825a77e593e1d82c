package rds

import (
	"flag"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws/request"
	"github.com/aws/aws-sdk-go/service/rds"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/metricslab"
	"github.com/mulgadc/spinifex/internal/rdslab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

var (
	binary     string
	newer      = flag.String("postgres", "", "with -full, upgrade to the PostgreSQL that is installed under this `prefix`")
	useMirror  = flag.Bool("mirror", false, "patch databases with images from a local Debian mirror")
	realImages = flag.String("images", "", "the absolute data `directory` in which PostgreSQL's real images are prepared")
)

func TestMain(m *testing.M) { cloud.Main(m, &binary, cloud.Setup(downloadEngines)) }

type user = rdslab.User

// TestRDS shares one cloud among its subtests, each with an account of its own.
func TestRDS(t *testing.T) {
	t.Run("OneNode", func(t *testing.T) {
		lab := rdslab.Start(t, machinelab.Options{Binary: binary, Env: []string{metricslab.Fast}})
		// They mostly wait, so several run at once whatever -parallel says. All at once can starve the store.
		var tests sync.WaitGroup
		turns := make(chan struct{}, 3)
		for name, test := range map[string]func(*user){
			"FirstSession": firstSession, "Backups": backups, "Modify": modify, "MultiAZ": multiAZ, "Logins": logins,
			"MariaDB": mariaDB, "Cluster": cluster, "Terraform": terraformReplay, "Refusals": refusals,
			"MasterUser": masterUser, "Encryption": encryption, "Rewind": rewind,
		} {
			turns <- struct{}{}
			tests.Go(func() {
				defer func() { <-turns }()
				t.Run(name, func(t *testing.T) { test(rdslab.NewUser(t, lab, name)) })
			})
		}
		if tests.Wait(); !t.Failed() {
			machinelab.NoGarbage(t, lab.Nodes[0])
		}
	})
	if testkit.IncludeFull(t, "LargeDataFaultsAndUpgrades") {
		t.Run("Gigabyte", gigabyte)
		t.Run("ThreeNodes", threeNodes)
		t.Run("StandbyAndLeaderLost", standbyAndLeaderLost)
		t.Run("Drain", drainInTurn)
		t.Run("RestoreWithoutVolumes", restoreWithoutVolumes)
		t.Run("RestoreRollsForward", restoreRollsForward)
		t.Run("RestoreStoppedVolume", restoreStoppedVolume)
		t.Run("LeaderDies", leaderDies)
		t.Run("Upgrades", upgrades)
	}
}

// quickly makes one of the SDK's waiters look often.
func quickly(w *request.Waiter) {
	w.Delay, w.MaxAttempts = request.ConstantWaiterDelay(time.Second/2), 360
}

func events(u *user) string {
	var all strings.Builder
	require.NoError(u.T, u.RDS.DescribeEventsPages(nil, func(page *rds.DescribeEventsOutput, _ bool) bool {
		for _, e := range page.Events {
			fmt.Fprintln(&all, *e.Message)
		}
		return true
	}))
	return all.String()
}
