package instance

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ec2/volume"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
)

// ignored returns the account's settings without effect, sorted.
func (r *instanceRig) ignored() (settings []string) {
	for _, s := range slices.Concat(IgnoredSettings(r.records()), volume.IgnoredSettings(r.records())) {
		settings = append(settings, s.Name+"="+s.Value)
	}
	slices.Sort(settings)
	return settings
}

func TestInstanceTypes_MatchAWS(t *testing.T) {
	known := api.InstanceTypeValues()
	seen := map[string]bool{}
	for _, typ := range instanceTypes() {
		assert.True(t, slices.Contains(known, typ.name), typ.name)
		assert.False(t, seen[typ.name], typ.name)
		seen[typ.name] = true
	}
	for name, want := range map[string]string{
		"m1.small":       "x86_64 1 1740",
		"m3.medium":      "x86_64 1 3840",
		"m4.10xlarge":    "x86_64 40 163840",
		"c4.8xlarge":     "x86_64 36 61440",
		"r4.large":       "x86_64 2 15616",
		"i3.2xlarge":     "x86_64 8 62464",
		"c5.9xlarge":     "x86_64 36 73728",
		"c5n.large":      "x86_64 2 5376",
		"m5n.large":      "x86_64 2 8192",
		"m7i-flex.large": "x86_64 2 8192",
		"r6gd.medium":    "arm64 1 8192",
		"t4g.2xlarge":    "arm64 8 32768",
	} {
		typ, err := findInstanceType(name)
		require.NoError(t, err)
		assert.Equal(t, want, fmt.Sprintf("%s %d %d", typ.architecture, typ.vcpus, typ.memoryMiB), name)
	}
}

func TestCPUOptions_ReachTheMachine(t *testing.T) {
	withInstances(t, func(t *testing.T, r *instanceRig) {
		for _, options := range []string{
			`"CoreCount":3`, `"CoreCount":0`, `"CoreCount":2,"ThreadsPerCore":2`, `"ThreadsPerCore":3`,
		} {
			r.refuses("InvalidParameterValue", "RunInstances", `'InstanceType':'t3.micro','CpuOptions':{%s}`, options)
		}
		r.refuses("UnsupportedOperation", "RunInstances", `'CpuOptions':{'AmdSevSnp':'enabled'}`)
		id := r.run(`'InstanceType':'t3.micro','CpuOptions':{'CoreCount':1,'ThreadsPerCore':1}`)
		r.settle()
		assert.EqualValues(t, 1000, r.machines.all[id].Spec.Resources.MilliCPU)

		const modify = `'InstanceId':'%s','CoreCount':1,'ThreadsPerCore':2`
		r.refuses("IncorrectInstanceState", "ModifyInstanceCpuOptions", modify, id)
		r.order("Stop", id)
		r.do("ModifyInstanceCpuOptions", modify, id)
		r.order("Start", id)
		assert.Equal(t, "[1 2]", r.show(id, "CpuOptions.[CoreCount, ThreadsPerCore]"))
		assert.EqualValues(t, 2000, r.machines.all[id].Spec.Resources.MilliCPU)
		assert.Equal(t, 2, r.machines.all[id].Spec.ThreadsPerCore)

		r.order("Stop", id)
		r.do("ModifyInstanceAttribute", `'InstanceId':'%s','InstanceType':{'Value':'t2.micro'}`, id)
		assert.Equal(t, "[1 1]", r.show(id, "CpuOptions.[CoreCount, ThreadsPerCore]"))
	})
}

func TestStoredOptions_AreReturnedAndReported(t *testing.T) {
	withInstances(t, func(t *testing.T, r *instanceRig) {
		r.run("")
		assert.Empty(t, r.ignored())
		r.refuses("UnsupportedHibernationConfiguration", "RunInstances", `'HibernationOptions':{'Configured':true}`)
		id := r.run(`'Monitoring':{'Enabled':true},
			'MaintenanceOptions':{'AutoRecovery':'disabled'},'NetworkPerformanceOptions':{'BandwidthWeighting':'ebs-1'},
			'BlockDeviceMappings':[{'DeviceName':'/dev/xvda',
				'Ebs':{'VolumeType':'gp3','Throughput':200,'VolumeInitializationRate':100}}]`)
		r.settle()
		const query = "[Monitoring.State, MaintenanceOptions.AutoRecovery, EnaSupport]"
		assert.Equal(t, "[enabled disabled false]", r.show(id, query))
		root := r.show(id, "BlockDeviceMappings[0].Ebs.VolumeId")
		r.do("ModifyVolumeAttribute", `'VolumeId':'%s','AutoEnableIO':{'Value':true}`, root)
		assert.Equal(t, "true",
			r.get("AutoEnableIO.Value", "DescribeVolumeAttribute", `'VolumeId':'%s','Attribute':'autoEnableIO'`, root))
		assert.Equal(t, []string{
			"AutoEnableIO=true",
			"NetworkPerformanceOptions.BandwidthWeighting=ebs-1", "Throughput=200",
			"VolumeInitializationRate=100",
		}, r.ignored())

		r.refuses("UnsupportedHibernationConfiguration", "StopInstances", `'InstanceIds':['%s'],'Hibernate':true`, id)
		r.order("Stop", id)
		r.order("Unmonitor", id)
		r.do("ModifyInstanceMaintenanceOptions", `'InstanceId':'%s','AutoRecovery':'default'`, id)
		r.do("ModifyInstanceAttribute", `'InstanceId':'%s','Attribute':'enaSupport','Value':'true'`, id)
		assert.Equal(t, "[disabled default true]", r.show(id, query))
		r.refuses("InvalidParameterCombination", "CreateVolume",
			`'AvailabilityZone':'eu-central-1a','Size':1,'VolumeInitializationRate':100`)
	})
}

func TestOptions_BeforeUpgrade(t *testing.T) {
	withInstances(t, func(t *testing.T, r *instanceRig) {
		id := r.run(`'Monitoring':{'Enabled':false},'MaintenanceOptions':{'AutoRecovery':'default'},
			'CapacityReservationSpecification':{'CapacityReservationPreference':'open'},'Placement':{'GroupName':''}`)
		before := r.records()
		root := r.show(id, "BlockDeviceMappings[0].Ebs.VolumeId")
		for _, c := range [][2]string{
			{"RunInstances", `'Monitoring':{'Enabled':true}`},
			{"RunInstances", `'InstanceMarketOptions':{'MarketType':'spot'}`},
			{"MonitorInstances", `'InstanceIds':['` + id + `']`},
			{"ModifyInstanceMaintenanceOptions", `'AutoRecovery':'disabled','InstanceId':'` + id + `'`},
			{"ModifyVolumeAttribute", `'AutoEnableIO':{'Value':true},'VolumeId':'` + root + `'`},
			{"CreatePlacementGroup", `'GroupName':'g','Strategy':'spread'`},
			{"CreateCapacityReservation", reserveOne},
		} {
			_, err := r.try(c[0], "%s", strings.ReplaceAll(c[1], "'", `"`))
			assert.ErrorContains(t, err, "until every node", c[0])
		}
		assert.Same(t, before, r.records())
	})
}

func TestPlacementGroup_Spread(t *testing.T) {
	withInstances(t, func(t *testing.T, r *instanceRig) {
		const create = `'GroupName':'g','Strategy':'spread'`
		group := r.get("PlacementGroup.GroupId", "CreatePlacementGroup", create)
		r.refuses("InvalidPlacementGroup.Duplicate", "CreatePlacementGroup", create)
		assert.Equal(t, []string{"SpreadLevel=rack"}, r.ignored())
		r.do("CreateLaunchTemplate", `'LaunchTemplateName':'web',
			'LaunchTemplateData':{'ImageId':'%s','Placement':{'GroupId':'%s'}}`, r.image, group)

		// The cloud has one node.
		const launch = `'LaunchTemplate':{'LaunchTemplateName':'web'},'Placement':{'GroupName':''},'MaxCount':2`
		r.refuses("InsufficientInstanceCapacity", "RunInstances", launch+`,'MinCount':2`)
		first := r.run(launch)
		r.settle()
		assert.Len(t, r.machines.all, 1)
		assert.Equal(t, machinesapi.Placement{Group: group, Partition: first}, r.machines.all[first].Spec.Placement)
		r.refuses("InsufficientInstanceCapacity", "RunInstances", launch)

		r.order("Stop", first)
		second := r.run(`'Placement':{'GroupName':'g'}`)
		r.settle()
		r.refuses("InsufficientInstanceCapacity", "StartInstances", `'InstanceIds':['%s']`, first)
		r.do("ModifyInstancePlacement", `'InstanceId':'%s','GroupName':''`, first)
		r.order("Start", first)
		assert.Zero(t, r.machines.all[first].Spec.Placement)

		r.refuses("InvalidPlacementGroup.InUse", "DeletePlacementGroup", `'GroupName':'g'`)
		r.order("Terminate", second)
		r.do("DeletePlacementGroup", `'GroupName':'g'`)
		r.refuses("InvalidPlacementGroup.Unknown", "DescribePlacementGroups", `'GroupNames':['g']`)
	})
}

func TestPlacementGroup_PartitionAndCluster(t *testing.T) {
	withInstances(t, func(t *testing.T, r *instanceRig) {
		r.refuses("InvalidParameterValue", "CreatePlacementGroup",
			`'GroupName':'p','Strategy':'partition','PartitionCount':8`)
		r.do("CreatePlacementGroup", `'GroupName':'p','Strategy':'partition'`)
		r.refuses("InvalidParameterValue", "RunInstances", `'Placement':{'GroupName':'p','PartitionNumber':3}`)
		id := r.run(`'Placement':{'GroupName':'p'}`)
		r.settle()
		assert.Equal(t, "[p 1]", r.show(id, "Placement.[GroupName, PartitionNumber]"))
		assert.Equal(t, "1", r.machines.all[id].Spec.Placement.Partition)
		r.refuses("InsufficientInstanceCapacity", "RunInstances", `'Placement':{'GroupName':'p'}`) // partition 2
		r.run(`'MinCount':2,'MaxCount':2,'Placement':{'GroupName':'p','PartitionNumber':1}`)

		group := r.get("PlacementGroup.GroupId", "CreatePlacementGroup", `'GroupName':'c','Strategy':'cluster'`)
		id = r.run(`'Placement':{'GroupName':'c','AvailabilityZone':'eu-central-1a'}`)
		r.settle()
		want := machinesapi.Placement{Group: group, Strategy: machinesapi.Pack}
		assert.Equal(t, want, r.machines.all[id].Spec.Placement)
		r.refuses("InvalidParameterValue", "RunInstances",
			`'Placement':{'GroupName':'c','AvailabilityZone':'eu-central-1b'}`)
	})
}

func TestSpotRequest_FollowsItsInstance(t *testing.T) {
	withInstances(t, func(t *testing.T, r *instanceRig) {
		const request = `'LaunchSpecification':{'ImageId':'%s'},'Type':'persistent','SpotPrice':'%s','ClientToken':'t',
			'TagSpecifications':[{'ResourceType':'spot-instances-request','Tags':[{'Key':'a','Value':'b'}]}]`
		r.refuses("InvalidParameterValue", "RequestSpotInstances", request, r.image, "NaN")
		id := r.get("SpotInstanceRequests[0].InstanceId", "RequestSpotInstances", request, r.image, "0.1")
		retried := r.get("SpotInstanceRequests[0].InstanceId", "RequestSpotInstances", request, r.image, "0.1")
		assert.Equal(t, id, retried)
		r.settle()
		spot := r.show(id, "SpotInstanceRequestId")
		state := func() string {
			return r.get("SpotInstanceRequests[0].[State, Status.Code, Tags[0].Key]", "DescribeSpotInstanceRequests",
				`'SpotInstanceRequestIds':['%s']`, spot)
		}
		assert.Equal(t, "[active fulfilled a]", state())
		assert.Equal(t, []string{"SpotPrice=0.1", "Type=persistent"}, r.ignored())
		r.order("Stop", id)
		assert.Equal(t, "[disabled instance-stopped-by-user a]", state())
		r.order("Start", id)
		r.do("CancelSpotInstanceRequests", `'SpotInstanceRequestIds':['%s']`, spot)
		assert.Equal(t, "[cancelled request-canceled-and-instance-running a]", state())
		assert.Equal(t, "[running spot]", r.show(id, "[State.Name, InstanceLifecycle]"))

		oneTime := r.run(`'InstanceMarketOptions':{'MarketType':'spot'}`)
		r.settle()
		r.refuses("UnsupportedOperation", "StopInstances", `'InstanceIds':['%s']`, oneTime)
		r.order("Terminate", oneTime)
		assert.Equal(t, "[closed]", r.get("SpotInstanceRequests[].State", "DescribeSpotInstanceRequests",
			`'Filters':[{'Name':'instance-id','Values':['%s']}]`, oneTime))
		_, err := update(t.Context(), r.s, call(alice), func(c *change) (*ec2api.Instance, error) {
			c.Now = c.Now.Add(61 * time.Minute)
			return nil, c.updateInstances(nil, nil)
		})
		require.NoError(t, err)
		r.settle()
		assert.Equal(t, 1, r.records().Len(ec2api.KindSpotRequest))
	})
}

const reserveOne = `'InstanceType':'t3.micro','InstancePlatform':'Linux/UNIX','AvailabilityZone':'eu-central-1a',
	'InstanceCount':1`

func (r *instanceRig) reserve(input string, args ...any) string {
	r.t.Helper()
	return r.get("CapacityReservation.CapacityReservationId", "CreateCapacityReservation", reserveOne+input, args...)
}

func (r *instanceRig) showReservation(id string) string {
	r.t.Helper()
	return r.get("CapacityReservations[0].[State, TotalInstanceCount, AvailableInstanceCount]",
		"DescribeCapacityReservations", `'CapacityReservationIds':['%s']`, id)
}

func TestCapacityReservation_MatchesInstances(t *testing.T) {
	withInstances(t, func(t *testing.T, r *instanceRig) {
		open, targeted := r.reserve(""), r.reserve(`,'InstanceMatchCriteria':'targeted'`)
		assert.Equal(t, "[pending 1 0]", r.showReservation(open))
		r.settle()
		assert.Equal(t, "[active 1 1]", r.showReservation(open))
		assert.Equal(t, machinesapi.Resources{MilliCPU: 2000, Memory: 1 << 30}, r.machines.holds[open].Size)

		const launch = `'InstanceType':'t3.micro','CapacityReservationSpecification':{%s}`
		target := `"CapacityReservationTarget":{"CapacityReservationId":"` + targeted + `"}`
		outside := r.run(launch, `"CapacityReservationPreference":"none"`)
		assert.Equal(t, "<nil>", r.show(outside, "CapacityReservationId"))
		first, second := r.run(launch, ""), r.run(launch, target)
		r.settle()
		assert.Equal(t, open, r.machines.all[first].Spec.Placement.Hold)
		assert.Equal(t, targeted, r.show(second, "CapacityReservationId"))
		r.refuses("ReservationCapacityExceeded", "RunInstances", launch, target)
		r.refuses("ReservationCapacityExceeded", "RunInstances", launch,
			`"CapacityReservationPreference":"capacity-reservations-only"`)

		r.order("Stop", first)
		assert.Equal(t, "[active 1 1]", r.showReservation(open))
		r.do("CancelCapacityReservation", `'CapacityReservationId':'%s'`, open)
		r.order("Start", first)
		assert.Equal(t, "[running <nil>]", r.show(first, "[State.Name, CapacityReservationId]"))
		assert.NotContains(t, r.machines.holds, open)
	})
}

func TestCapacityReservation_ReportsOnlyWhatIsHeld(t *testing.T) {
	withInstances(t, func(t *testing.T, r *instanceRig) {
		id := r.reserve(`,'EndDate':'%s'`, time.Now().Add(30*time.Second).Format(time.RFC3339))
		r.settle()
		const resize = `'CapacityReservationId':'%s','InstanceCount':%d`
		r.do("ModifyCapacityReservation", resize, id, 3)
		assert.Equal(t, "[active 1 1]", r.showReservation(id))
		r.settle()
		assert.Len(t, r.machines.holds[id].Nodes, 3)

		// Another launch takes the room between the call and the loop.
		r.do("ModifyCapacityReservation", resize, id, 5)
		late := r.reserve(`,'InstanceCount':5`)
		r.machines.slots = 4
		r.settle()
		assert.Equal(t, "[active 3 3]", r.showReservation(id))
		assert.Equal(t, "[failed 5 0]", r.showReservation(late))
		r.refuses("InsufficientInstanceCapacity", "CreateCapacityReservation", reserveOne+`,'InstanceCount':5`)

		time.Sleep(r.s.untilNextEndDate())
		synctest.Wait()
		r.settle()
		assert.Equal(t, "[expired 3 0]", r.showReservation(id))
		assert.Empty(t, r.machines.holds)
	})
}

func TestRunInstances_SpansReservationsOnFullNodes(t *testing.T) {
	withInstances(t, func(t *testing.T, r *instanceRig) {
		first := r.reserve("")
		second := r.reserve("")
		r.settle()
		r.machines.slots = 0
		const launch = `'InstanceType':'t3.micro','MaxCount':3,'MinCount':%d`
		r.refuses("InsufficientInstanceCapacity", "RunInstances", launch, 3)
		r.run(launch, 2)
		r.settle()
		assert.Len(t, r.machines.all, 2)
		assert.Equal(t, "[active 1 0]", r.showReservation(first))
		assert.Equal(t, "[active 1 0]", r.showReservation(second))
	})
}
