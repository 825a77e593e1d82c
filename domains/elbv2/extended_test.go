package elbv2

import (
	"crypto/ecdsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/elbv2/dataplane"
	"github.com/mulgadc/spinifex/domains/elbv2/elbv2api"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/providers/netdriver"
)

const (
	setALB   = "ModifyLoadBalancerAttributes LoadBalancerArn: $alb, Attributes: [{Key: %s, Value: %q}] => %s"
	setNLB   = "ModifyLoadBalancerAttributes LoadBalancerArn: $nlb, Attributes: [{Key: %s, Value: %q}] => %s"
	setGroup = "ModifyTargetGroupAttributes TargetGroupArn: $%s, Attributes: [{Key: %s, Value: %q}] => %s"
	// setPrivateLink needs $sg.
	setPrivateLink = "SetSecurityGroups LoadBalancerArn: $alb, SecurityGroups: [$sg], " +
		privateLinkRules + ": %s => %s"
	createGroup = "CreateSecurityGroup GroupName: g, Description: g, VpcId: $vpc => sg=GroupId"

	requireLogin = `ModifyListener ListenerArn: $listener, Protocol: HTTPS, Certificates: [{CertificateArn: cert1}],
		DefaultActions: [{Type: authenticate-oidc, AuthenticateOidcConfig: {Issuer: "https://idp.test", ClientId: app,
		AuthorizationEndpoint: "https://idp.test/a", TokenEndpoint: "https://idp.test/t",
		UserInfoEndpoint: "https://idp.test/u", %s}}, {Type: forward, TargetGroupArn: $http}] => %s`
)

func TestExtendedSettings_WaitForAllNodes(t *testing.T) {
	withRig(t, func(r *rig) {
		r.deps.FormatEnabled = func(formats.Feature) bool { return false }
		const tooEarly = "!ValidationError.*every node"
		r.step(createGroup)
		r.step(setALB, clientKeepAlive, "3600", "")
		r.step(setALB, clientKeepAlive, "7200", tooEarly)
		r.step(setALB, connectionLogs, "true", tooEarly)
		r.step(setNLB, "zonal_shift.config.enabled", "true", tooEarly)
		r.step(setGroup, "http", anomalyMitigation, "on", tooEarly)
		r.step(setPrivateLink, "on", "^{SecurityGroupIds")
		r.step(setPrivateLink, "off", tooEarly)
		r.step(requireLogin, "ClientSecret: s", tooEarly)
		r.step(`CreateRule ListenerArn: $listener, Priority: 1, Actions: [{Type: forward, TargetGroupArn: $http}],
			Transforms: [{Type: url-rewrite}] => ` + tooEarly)
	})
}

func TestIgnoredSettings(t *testing.T) {
	withRig(t, func(r *rig) {
		r.step(createGroup)
		r.step(setALB, clientKeepAlive, "7200", "")
		r.step("ModifyListener ListenerArn: $listener, Protocol: HTTPS, Certificates: [{CertificateArn: cert1}]")
		r.step(setALB, "waf.fail_open.enabled", "false", "")
		r.step(setNLB, "dns_record.client_routing_policy", "availability_zone_affinity", "zone_affinity")
		r.step(setGroup, "http", anomalyMitigation, "on", "!InvalidConfigurationRequest.*weighted_random")
		r.step(setGroup, "http", algorithm, "weighted_random", "")
		r.step(setGroup, "http", anomalyMitigation, "on", "")
		r.step(setPrivateLink, "off", "")
		r.step(describeALB + privateLinkRules + ":off")

		settings, err := r.Domain().Ignored[0](r.t.Context(), account)
		require.NoError(r.t, err)
		var got []string
		for _, s := range settings {
			got = append(got, s.Resource+": "+s.Name+"="+s.Value)
		}
		assert.ElementsMatch(r.t, []string{
			"load balancer alb: " + privateLinkRules + "=off",
			"load balancer alb: client_keep_alive.seconds=7200 (for HTTP/2 clients)",
			"load balancer nlb: dns_record.client_routing_policy=availability_zone_affinity",
			"target group http: " + anomalyMitigation + "=on",
		}, got)
	})
}

// loginConfig returns what the appliance in the n-th zone of "alb" would get.
func (r *rig) loginConfig(n int) *dataplane.Config {
	v := r.view()
	b := records.Find[balancer](v.Snapshot, idOf(r.vars["alb"]))
	p := &pass{
		balancerWorker: &balancerWorker{leader: &leader{s: r.Service}}, schedule: newSchedule(),
		config: configuration{view: v, balancer: b, keys: map[string]string{"cert1": "pem"}},
	}
	require.NoError(r.t, p.loadAuthentication())
	return p.config.forZone(b.Zones[n], nil, 1)
}

func TestOIDC_SecretIsSealedAndReachesAppliances(t *testing.T) {
	withRig(t, func(r *rig) {
		const secret = "hunter2"
		r.step(requireLogin, "ClientSecret: "+secret, "")
		r.step(requireLogin, "UseExistingClientSecret: true, Scope: email", "Scope:email")
		assert.NotContains(r.t, r.do("DescribeRules ListenerArn: $listener"), "Secret")
		for stored := range records.Each[rule](r.view().Snapshot) {
			encoded, err := json.Marshal(stored)
			require.NoError(r.t, err)
			assert.NotContains(r.t, string(encoded), secret)
		}

		config := r.loginConfig(0)
		rule := config.Listeners[0].Rules[0]
		assert.Equal(r.t, secret, rule.Pipeline.OIDC.ClientSecret)
		assert.Equal(r.t, dataplane.Action{Fixed: &dataplane.Fixed{Status: "503"}}, rule.Action,
			"what a supervisor of an earlier release reads")
		assert.Equal(r.t, config.Authentication, r.loginConfig(1).Authentication)
	})
}

func TestOIDC_GatewayServesPublicKey(t *testing.T) {
	withRig(t, func(r *rig) {
		get := func(id string) *httptest.ResponseRecorder {
			w := httptest.NewRecorder()
			servePublicKey(w, httptest.NewRequest(http.MethodGet, publicKeysPath+id, nil), r.deps.Sealer)
			return w
		}
		r.step(requireLogin, "ClientSecret: s", "")
		shared := r.loginConfig(0).Authentication
		block, _ := pem.Decode(get(shared.SigningKeyID).Body.Bytes())
		require.NotNil(r.t, block)
		public, err := x509.ParsePKIXPublicKey(block.Bytes)
		require.NoError(r.t, err)
		private, err := ecdsa.ParseRawPrivateKey(public.(*ecdsa.PublicKey).Curve, shared.SigningKey)
		require.NoError(r.t, err)
		assert.True(r.t, private.PublicKey.Equal(public))

		assert.Equal(r.t, http.StatusNotFound, get(shared.SigningKeyID[:24]+"000000000000").Code)
		assert.Equal(r.t, http.StatusNotFound, get("other").Code)
	})
}

func TestWorker_RestartsOutdatedAppliancesInTurn(t *testing.T) {
	withRig(t, func(r *rig) {
		starts := func(name string) []uint64 {
			return mapped(r.appliancesOf(name), func(a applianceRecord) uint64 { return a.Starts })
		}
		r.runLeader()
		r.step(describeALB + "Code:active}")
		assert.Equal(r.t, []uint64{0, 0}, starts("alb"), "default settings need no restart")

		r.step(setALB, clientKeepAlive, "60", "")
		elapse(provisionTime / 2)
		assert.Equal(r.t, []uint64{1, 0}, starts("alb"), "the second zone waits until the first is up to date")
		r.step(describeALB + "Code:active_impaired,Reason:r-1a: .*earlier release")

		r.cloud.level.Store(dataplane.LevelPipelines)
		elapse(provisionTime)
		r.step(describeALB + "Code:active}")
		assert.Equal(r.t, []uint64{2, 1}, starts("alb"))
		assert.Equal(r.t, []uint64{0}, starts("nlb"))
	})
}

// withOldLoginAppliances runs a leader whose "alb" has an OIDC rule and appliances that pass session cookies. upgrade
// stands for the upgrade of the last node.
func withOldLoginAppliances(t *testing.T, test func(r *rig, upgrade func())) {
	withRig(t, func(r *rig) {
		var upgraded atomic.Bool
		r.deps.FormatEnabled = func(f formats.Feature) bool { return f != sessionsRelease || upgraded.Load() }
		r.cloud.level.Store(dataplane.LevelFunctions)
		r.step(requireLogin, "ClientSecret: s", "")
		test(r, func() {
			r.cloud.level.Store(dataplane.LevelSessions)
			upgraded.Store(true)
		})
	})
}

func (r *rig) albStarts() []uint64 {
	return mapped(r.appliancesOf("alb"), func(a applianceRecord) uint64 { return a.Starts })
}

func TestWorker_RestartsAppliancesThatPassSessionCookies(t *testing.T) {
	withOldLoginAppliances(t, func(r *rig, upgrade func()) {
		r.runLeader()
		elapse(provisionTime)
		assert.Equal(r.t, "node-1>node-1 node-1>node-1", r.layout("alb"), "a node still runs the earlier release")

		upgrade()
		elapse(time.Minute + minLeaving)
		assert.Equal(r.t, "node-1>node-1! node-1>node-1", r.layout("alb"))
		assert.Equal(r.t, []uint64{0, 0}, r.albStarts(), "it still has connections")
		r.step(describeALB + "Code:active}")

		r.reportIdle(0)
		elapse(minLeaving)
		assert.Equal(r.t, []uint64{1, 0}, r.albStarts())
		assert.Equal(r.t, "node-1>node-1 node-1>node-1!", r.layout("alb"))

		elapse(maxLeaving + provisionTime)
		assert.Equal(r.t, []uint64{1, 1}, r.albStarts())
		assert.Equal(r.t, "node-1>node-1 node-1>node-1", r.layout("alb"))
		assert.Empty(r.t, balancerProblems(r.view().Snapshot))
	})
}

func TestWorker_KeepsTheOnlyWorkingAppliance(t *testing.T) {
	withOldLoginAppliances(t, func(r *rig, upgrade func()) {
		r.runLeader()
		appliances := r.appliancesOf("alb")
		r.cloud.Update(appliances[1].Machine, func(m *machinesapi.Machine) { m.State = machinesapi.Failed })
		upgrade()
		elapse(provisionTime) // too short for a repair
		assert.Zero(r.t, r.albStarts()[0])
		assert.False(r.t, r.appliancesOf("alb")[0].Diverted)

		problems := balancerProblems(r.view().Snapshot)
		require.NotEmpty(r.t, problems)
		assert.Equal(r.t, domainapi.Notice, problems[0].Severity)
		assert.Equal(r.t, "spinifex machines restart "+appliances[0].Machine, problems[0].Remedy)
	})
}

func TestWorker_KeepsAppliancesWhoseAddressesCannotMove(t *testing.T) {
	withOldLoginAppliances(t, func(r *rig, upgrade func()) {
		r.deps.NetworksCan = func(c netdriver.Capability) bool { return c != netdriver.CapAddressFailover }
		r.runLeader()
		upgrade()
		elapse(time.Minute + maxLeaving + provisionTime)
		assert.Equal(r.t, []uint64{0, 0}, r.albStarts())
	})
}

func TestOthersCanServe(t *testing.T) {
	for name, c := range map[string]struct {
		change func(other *member)
		want   bool
	}{
		"it works":                     {func(*member) {}, true},
		"it is diverted":               {func(other *member) { other.Diverted = true }, false},
		"it has not reported":          {func(other *member) { other.seen.serves = false }, false},
		"it lacks targets":             {func(other *member) { other.Starved = true }, false},
		"clients do not route to it":   {func(other *member) { other.seen.node = "n2" }, false},
		"its restart is not confirmed": {func(other *member) { other.Upgraded = time.Now() }, false},
	} {
		p := &pass{
			balancerWorker: &balancerWorker{leader: &leader{s: &Service{deps: Deps{RoutedByHand: true}}}},
			schedule:       newSchedule(),
			config:         configuration{balancer: &balancer{}},
		}
		var members []*member
		for range 2 {
			members = append(members, &member{
				applianceRecord: &applianceRecord{State: active, PassesCookies: true},
				seen:            sighting{finding: finding{serves: true, node: "n1"}},
				zonal:           true,
			})
		}
		c.change(members[1])
		assert.Equal(t, c.want, p.othersCanServe(members[0], members), name)
	}
}

func TestTargets_UnhealthyDrainingInterval(t *testing.T) {
	withRig(t, func(r *rig) {
		const describe = "DescribeTargetHealth TargetGroupArn: $ip => State:%s}"
		r.step("CreateTargetGroup Name: ip, Protocol: TCP, Port: 80, VpcId: $vpc, TargetType: ip => ip=TargetGroupArn")
		r.step(setGroup, "ip", unhealthyDraining, "60", "!ValidationError.*can only be set")
		r.step(setGroup, "ip", closeUnhealthy, "false", "")
		r.step(setGroup, "ip", unhealthyDraining, "60", "")
		r.step("CreateListener LoadBalancerArn: $nlb, Protocol: TCP, Port: 80, " +
			"DefaultActions: [{Type: forward, TargetGroupArn: $ip}]")
		r.step("RegisterTargets TargetGroupArn: $ip, Targets: [{Id: 10.0.0.100}]")
		r.runLeader()
		report := func(state string) {
			s, _ := r.cloud.supervisors.Load(r.appliancesOf("nlb")[0].Machine)
			s.(*fakeSupervisor).update(func(s *fakeSupervisor) { s.verdict = state })
			elapse(time.Second)
		}

		report(elbv2api.Unhealthy)
		r.step(describe, "unhealthy") // it never had connections to drain
		report(elbv2api.Healthy)
		report(elbv2api.Unhealthy)
		elapse(55 * time.Second)
		r.step(describe, "unhealthy.draining")
		elapse(5 * time.Second)
		r.step(describe, "unhealthy")
	})
}
