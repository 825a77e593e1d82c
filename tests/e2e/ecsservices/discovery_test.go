package ecsservices

import (
	"fmt"
	"regexp"
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/ecs"
	"github.com/aws/aws-sdk-go/service/route53"
	sd "github.com/aws/aws-sdk-go/service/servicediscovery"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	api "github.com/mulgadc/spinifex/foundation/aws/api/servicediscovery"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

var answer = regexp.MustCompile(`(?m)^Address: ([\d.]+)$|service = (.*?)\.?$`)

// directory is the namespace shop.local, as a task in its VPC sees it.
type directory struct {
	*site
	*sd.ServiceDiscovery
	t         *testing.T
	namespace *string
	client    *ecs.Task
}

func (d directory) ends(id *string, status string) (o *sd.Operation) {
	d.t.Helper()
	machinelab.Await(d.t, func() (bool, string) {
		o = must(d.GetOperation(&sd.GetOperationInput{OperationId: id}))(d.t).Operation
		return *o.Status != "PENDING", o.String()
	})
	require.Equal(d.t, status, *o.Status, o)
	return o
}

func (d directory) resolves(name, recordType string, want ...string) {
	d.t.Helper()
	slices.Sort(want)
	machinelab.Await(d.t, func() (bool, string) {
		out := d.shell(d.t, d.client, "busybox nslookup -type="+recordType+" "+name+".shop.local 2>&1; true")
		var got []string
		for _, m := range answer.FindAllStringSubmatch(out, -1) {
			got = append(got, m[1]+m[2])
		}
		slices.Sort(got)
		return slices.Equal(got, want), fmt.Sprint(out, "want ", want)
	})
}

func (d directory) registry(name, recordType string) *sd.CreateServiceInput {
	return &sd.CreateServiceInput{
		Name: &name, NamespaceId: d.namespace, HealthCheckCustomConfig: &sd.HealthCheckCustomConfig{},
		DnsConfig: &sd.DnsConfig{DnsRecords: []*sd.DnsRecord{{Type: &recordType, TTL: new(int64(0))}}},
	}
}

func (s *site) testDiscovery(t *testing.T) {
	d := directory{site: s, t: t, ServiceDiscovery: sd.New(s.node.CheckedSession(t, api.Model, api.Operations()...),
		aws.NewConfig().WithDisableEndpointHostPrefix(true))}
	must(s.ecs.CreateService(s.service("client", 1)))(t)
	create := func(vpc, token string) (*sd.CreatePrivateDnsNamespaceOutput, error) {
		return d.CreatePrivateDnsNamespace(&sd.CreatePrivateDnsNamespaceInput{
			Name: new("shop.local"), Vpc: &vpc, CreatorRequestId: &token, Tags: []*sd.Tag{{Key: new("a"), Value: new("1")}},
		})
	}
	assert.Contains(t, *d.ends(must(create("vpc-12345678", "a"))(t).OperationId, "FAIL").ErrorMessage, "InvalidVPCId")
	created := must(create(*s.subnet.VpcId, "b"))(t)
	assert.Equal(t, created, must(create(*s.subnet.VpcId, "b"))(t))
	assert.ErrorContains(t, failure(create(*s.subnet.VpcId, "c")), "NamespaceAlreadyExists")
	d.namespace, d.client = d.ends(created.OperationId, "SUCCESS").Targets["NAMESPACE"], s.running(t, "client", 1)[0]
	assert.Len(t, must(d.ListNamespaces(nil))(t).Namespaces, 1)

	d.followsTasks()
	d.followsRegistrations()
	if testkit.IncludeFull(t, "FullService") {
		d.fillsAService()
	}

	must(d.UpdatePrivateDnsNamespace(&sd.UpdatePrivateDnsNamespaceInput{
		Id: d.namespace, Namespace: &sd.PrivateDnsNamespaceChange{Description: new("the shop")},
	}))(t)
	n := must(d.GetNamespace(&sd.GetNamespaceInput{Id: d.namespace}))(t).Namespace
	assert.Equal(t, "the shop", *n.Description)
	tags := []*sd.Tag{{Key: new("b"), Value: new("2")}}
	must(d.TagResource(&sd.TagResourceInput{ResourceARN: n.Arn, Tags: tags}))(t)
	must(d.UntagResource(&sd.UntagResourceInput{ResourceARN: n.Arn, TagKeys: list("a")}))(t)
	assert.Equal(t, tags, must(d.ListTagsForResource(&sd.ListTagsForResourceInput{ResourceARN: n.Arn}))(t).Tags)

	assert.ErrorContains(t, failure(d.DeleteNamespace(&sd.DeleteNamespaceInput{Id: n.Id})), "ResourceInUse")
	for _, service := range must(d.ListServices(nil))(t).Services {
		must(d.DeleteService(&sd.DeleteServiceInput{Id: service.Id}))(t)
	}
	d.ends(must(d.DeleteNamespace(&sd.DeleteNamespaceInput{Id: n.Id}))(t).OperationId, "SUCCESS")
	zone := &route53.GetHostedZoneInput{Id: n.Properties.DnsProperties.HostedZoneId}
	assert.ErrorContains(t, failure(route53.New(s.node.Session()).GetHostedZone(zone)), "NoSuchHostedZone")
	calls := s.callsBy(t, "servicediscovery.amazonaws.com")
	assert.Contains(t, calls, "ChangeResourceRecordSets")
	assert.Equal(t, 1, calls["DeleteHostedZone"])

	d.servesHTTPNamespace()
	d.servesPublicNamespace()
}

func (d directory) followsTasks() {
	t := d.t
	web := must(d.CreateService(d.registry("web", "A")))(t).Service
	assert.ErrorContains(t, failure(d.CreateService(d.registry("WEB", "A"))), "ServiceAlreadyExists")
	listedIn := func(arn string) error {
		return failure(d.ecs.CreateService(d.service("web", 2).SetServiceRegistries([]*ecs.ServiceRegistry{{RegistryArn: &arn}})))
	}
	assert.ErrorContains(t, listedIn(*web.Arn+"x"), "does not exist")
	require.NoError(t, listedIn(*web.Arn))
	for _, count := range []int{2, 1} {
		must(d.ecs.UpdateService(&ecs.UpdateServiceInput{Service: new("web"), DesiredCount: new(int64(count))}))(t)
		var addresses []string
		for _, task := range d.running(t, "web", count) {
			addresses = append(addresses, *task.Containers[0].NetworkInterfaces[0].PrivateIpv4Address)
		}
		d.resolves("web", "a", addresses...)
		assert.Len(t, must(d.ListInstances(&sd.ListInstancesInput{ServiceId: web.Id}))(t).Instances, count)
	}
	assert.ErrorContains(t, failure(d.DeleteService(&sd.DeleteServiceInput{Id: web.Id})), "ResourceInUse")
	must(d.ecs.DeleteService(&ecs.DeleteServiceInput{Service: new("web"), Force: new(true)}))(t)
	d.resolves("web", "a")
}

func (d directory) followsRegistrations() {
	t := d.t
	db := must(d.CreateService(d.registry("db", "SRV")))(t).Service
	register := func(id, address string) (*sd.RegisterInstanceOutput, error) {
		return d.RegisterInstance(&sd.RegisterInstanceInput{ServiceId: db.Id, InstanceId: &id,
			Attributes: map[string]*string{"AWS_INSTANCE_IPV4": &address, "AWS_INSTANCE_PORT": new("5432")}})
	}
	assert.ErrorContains(t, failure(register("one", "192.0.2")), "InvalidInput")
	assert.ErrorContains(t, failure(register("no/label", "192.0.2.1")), "InvalidInput")
	must(register("one", "192.0.2.1"))(t)
	d.ends(must(register("two", "192.0.2.2"))(t).OperationId, "SUCCESS")
	d.resolves("db", "srv", "1 1 5432 one.db.shop.local", "1 1 5432 two.db.shop.local")
	d.resolves("two.db", "a", "192.0.2.2")

	must(d.UpdateInstanceCustomHealthStatus(&sd.UpdateInstanceCustomHealthStatusInput{
		ServiceId: db.Id, InstanceId: new("one"), Status: new("UNHEALTHY"),
	}))(t)
	d.resolves("db", "srv", "1 1 5432 two.db.shop.local")
	assert.Equal(t, map[string]*string{"one": new("UNHEALTHY"), "two": new("HEALTHY")},
		must(d.GetInstancesHealthStatus(&sd.GetInstancesHealthStatusInput{ServiceId: db.Id}))(t).Status)
	found := must(d.DiscoverInstances(&sd.DiscoverInstancesInput{NamespaceName: new("shop.local"), ServiceName: db.Name}))(t)
	require.Len(t, found.Instances, 1)
	assert.Equal(t, found.Instances[0].Attributes,
		must(d.GetInstance(&sd.GetInstanceInput{ServiceId: db.Id, InstanceId: new("two")}))(t).Instance.Attributes)

	must(d.DeregisterInstance(&sd.DeregisterInstanceInput{ServiceId: db.Id, InstanceId: new("two")}))(t)
	d.resolves("db", "srv", "1 1 5432 one.db.shop.local") // an unhealthy one is better than none
	db.DnsConfig.DnsRecords[0].SetTTL(7)
	d.ends(must(d.UpdateService(&sd.UpdateServiceInput{
		Id: db.Id, Service: &sd.ServiceChange{DnsConfig: &sd.DnsConfigChange{DnsRecords: db.DnsConfig.DnsRecords}},
	}))(t).OperationId, "SUCCESS")
	assert.Equal(t, db.DnsConfig, must(d.GetService(&sd.GetServiceInput{Id: db.Id}))(t).Service.DnsConfig)
	must(d.DeregisterInstance(&sd.DeregisterInstanceInput{ServiceId: db.Id, InstanceId: new("one")}))(t)
}

func (d directory) fillsAService() {
	const limit = 1000
	t := d.t
	id := must(d.CreateService(d.registry("many", "A")))(t).Service.Id
	register := func(i int) (*sd.RegisterInstanceOutput, error) {
		return d.RegisterInstance(&sd.RegisterInstanceInput{ServiceId: id, InstanceId: new(fmt.Sprint(i)),
			Attributes: map[string]*string{"AWS_INSTANCE_IPV4": new(fmt.Sprintf("10.9.%d.%d", i/256, i%256))}})
	}
	for i := range limit {
		must(register(i))(t)
	}
	assert.ErrorContains(t, failure(register(limit)), "ResourceLimitExceeded")
	d.ends(must(register(0))(t).OperationId, "SUCCESS")
	machinelab.Await(t, func() (bool, string) {
		out := d.shell(t, d.client, "busybox nslookup -type=a many.shop.local 2>&1; true")
		return len(answer.FindAllString(out, -1)) == 8, out
	})
	require.NoError(t, d.ListInstancesPages(&sd.ListInstancesInput{ServiceId: id}, func(page *sd.ListInstancesOutput, _ bool) bool {
		for _, i := range page.Instances {
			must(d.DeregisterInstance(&sd.DeregisterInstanceInput{ServiceId: id, InstanceId: i.Id}))(t)
		}
		return true
	}))
	d.resolves("many", "a")
}
