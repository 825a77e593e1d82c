package twonode

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/service/cloudformation"
	"github.com/aws/aws-sdk-go/service/ec2"
	"github.com/aws/aws-sdk-go/service/iam"
	"github.com/aws/aws-sdk-go/service/sqs"
	"github.com/aws/aws-sdk-go/service/ssm"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/stacklab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// chain has a resource with a generated ID, one with a chosen name, one with a generated name and one that is updated
// in place. Each depends on the one before, so the steps have a fixed order.
const chain = `
Parameters:
  Version: {Type: Number}
Conditions:
  Fails: !Equals [!Ref Version, 3]
Resources:
  Vpc:
    Type: AWS::EC2::VPC
    Properties: {CidrBlock: !Sub "10.${Version}.0.0/16"}
  Queue:
    Type: AWS::SQS::Queue
    DependsOn: Vpc
    Properties: {QueueName: !Sub "jobs-${Version}"}
  Group:
    Type: AWS::IAM::Group
    DependsOn: Queue
  Setting:
    Type: AWS::SSM::Parameter
    Properties: {Type: String, Value: !Sub "${Vpc} ${Queue.QueueName} ${Group}"}
  Outside:
    Type: AWS::EC2::Subnet
    Condition: Fails
    DependsOn: Setting
    Properties: {VpcId: !Ref Vpc, CidrBlock: 192.168.0.0/24}
`

// TestStacks_LeaderFaults stops the leader before a commit, or before or after a call, of a creation, an update, a
// rollback and a deletion. The leader is then killed, or continues once its successor has finished the operation.
func TestStacks_LeaderFaults(t *testing.T) {
	const lanes = 3
	for mode, sample := range map[string]int{"killed": 3, "paused": 2} {
		if !testkit.Full() {
			t.Run(mode, func(t *testing.T) {
				t.Parallel()
				require.True(t, runChain(t, mode, sample))
			})
			continue
		}
		for lane := 1; lane <= lanes; lane++ {
			t.Run(mode, func(t *testing.T) {
				t.Parallel()
				step := lane
				for reached := true; reached; step += lanes {
					reached = false
					t.Run(fmt.Sprint(step), func(t *testing.T) { reached = runChain(t, mode, step) })
				}
				require.Greater(t, step, 50, "the scenario has more steps")
			})
		}
	}
}

// runChain reports whether the scenario had enough steps for the fault. On a busy machine the leader can lose its lease
// before it reaches the step, so the scenario is then repeated.
func runChain(t *testing.T, mode string, step int) (reached bool) {
	const attempts = 3
	for range attempts {
		lostLease := false
		t.Run("attempt", func(t *testing.T) { reached, lostLease = attemptChain(t, mode, step) })
		if reached || !lostLease {
			return reached
		}
	}
	t.Fatalf("the leader lost its lease before step %d in %d attempts", step, attempts)
	return false
}

// startStackLeader starts a leader with a fault, and returns it with a client of a second node.
func startStackLeader(t *testing.T, fault string) (*cloud.Node, *stacklab.Lab) {
	t.Helper()
	options := cloud.Options{Binary: faulty, Name: "n1", NATS: startNATS(t), TTL: ttl.String()}
	options.Env = []string{"SPINIFEX_FAULT=" + fault}
	leader := cloud.Start(t, options)
	waitLeadsAll(t, leader, time.Minute)
	options.Name = "n2"
	options.Env = nil
	options.SealingKey = filepath.Join(leader.Dir, "keys", "sealing.key")
	return leader, stacklab.New(t, cloud.Start(t, options).Session())
}

// startFirstStack retries, because a new cloud first enables its storage formats.
func startFirstStack(lab *stacklab.Lab, name, template string, options ...stacklab.Option) (stack *stacklab.Stack) {
	testkit.Eventually(lab.T, time.Minute, func() (bool, string) {
		var err error
		stack, err = lab.StartCreate(name, template, options...)
		return err == nil, fmt.Sprint(err)
	})
	return stack
}

func attemptChain(t *testing.T, mode string, step int) (reached, lostLease bool) {
	stopped := filepath.Join(t.TempDir(), "stopped")
	leader, lab := startStackLeader(t, fmt.Sprintf("cloudformation.step=stop:%s:after=%d", stopped, step))
	stack := startFirstStack(lab, "chain", chain, stacklab.Parameter("Version", "1"))
	handled := false
	finish := func(status string) {
		testkit.Eventually(t, 2*time.Minute, func() (bool, string) {
			if mode == "killed" && !handled && exists(stopped) {
				handled = true
				leader.Kill()
			}
			current := *stack.Describe().StackStatus
			return !strings.HasSuffix(current, "_IN_PROGRESS"), current
		})
		if !handled && exists(stopped) {
			handled = true
			leader.Thaw()
			leader.Stop() // waits for the late step
		}
		stack.Await(status)
	}
	expected := func(queue string) []string {
		ids := stack.PhysicalIDs()
		return []string{ids["Vpc"], queue, ids["Group"], ids["Vpc"] + " " + queue + " " + ids["Group"]}
	}
	finish("CREATE_COMPLETE")
	require.Equal(t, expected("jobs-1"), inventory(lab))

	require.NoError(t, stack.StartUpdate(chain, stacklab.Parameter("Version", "2")))
	finish("UPDATE_COMPLETE")
	updated := expected("jobs-2")
	require.Equal(t, updated, inventory(lab))

	require.NoError(t, stack.StartUpdate(chain, stacklab.Parameter("Version", "3")))
	finish("UPDATE_ROLLBACK_COMPLETE")
	require.Equal(t, updated, inventory(lab))
	require.Equal(t, updated, expected("jobs-2"))

	_, err := lab.Client.DeleteStack(&cloudformation.DeleteStackInput{StackName: new("chain")})
	require.NoError(t, err)
	finish("DELETE_COMPLETE")
	require.Empty(t, inventory(lab))
	return handled, strings.Contains(leader.Log(), `msg="leadership lost" loop=cloudformation.stacks`)
}

// inventory lists the VPCs, queues, groups and parameter values that the services themselves know.
func inventory(lab *stacklab.Lab) (found []string) {
	vpcs, err := ec2.New(lab.Session).DescribeVpcs(nil)
	require.NoError(lab.T, err)
	for _, vpc := range vpcs.Vpcs {
		if !*vpc.IsDefault {
			found = append(found, *vpc.VpcId)
		}
	}
	queues, err := sqs.New(lab.Session).ListQueues(nil)
	require.NoError(lab.T, err)
	for _, url := range queues.QueueUrls {
		found = append(found, filepath.Base(*url))
	}
	groups, err := iam.New(lab.Session).ListGroups(nil)
	require.NoError(lab.T, err)
	for _, group := range groups.Groups {
		found = append(found, *group.GroupName)
	}
	parameters, err := ssm.New(lab.Session).GetParametersByPath(&ssm.GetParametersByPathInput{Path: new("/")})
	require.NoError(lab.T, err)
	for _, parameter := range parameters.Parameters {
		found = append(found, *parameter.Value)
	}
	return found
}
