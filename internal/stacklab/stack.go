package stacklab

import (
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/aws/client"
	"github.com/aws/aws-sdk-go/service/cloudformation"
	"github.com/stretchr/testify/require"
)

// Stack is addressed by its ID, so it can still be read after its deletion.
type Stack struct {
	ID, Name string

	lab *Lab
}

// StartUpdate calls UpdateStack and does not wait. An empty body keeps the template, and also the values of the
// parameters that the options do not set.
func (s *Stack) StartUpdate(body string, options ...Option) error {
	s.lab.T.Helper()
	given := request(s.ID, body, options)
	in := &cloudformation.UpdateStackInput{
		StackName:       given.StackName,
		TemplateBody:    given.TemplateBody,
		Parameters:      given.Parameters,
		Tags:            given.Tags,
		RoleARN:         given.RoleARN,
		Capabilities:    given.Capabilities,
		DisableRollback: given.DisableRollback,
	}
	if body == "" {
		in.TemplateBody = nil
		in.UsePreviousTemplate = new(true)
		for _, previous := range s.Describe().Parameters {
			sameKey := func(p *cloudformation.Parameter) bool { return *p.ParameterKey == *previous.ParameterKey }
			if !slices.ContainsFunc(in.Parameters, sameKey) {
				kept := &cloudformation.Parameter{ParameterKey: previous.ParameterKey, UsePreviousValue: new(true)}
				in.Parameters = append(in.Parameters, kept)
			}
		}
	}
	_, err := s.lab.Client.UpdateStack(in)
	return err
}

// Update updates the stack, which must succeed. See StartUpdate for an empty body.
func (s *Stack) Update(body string, options ...Option) {
	s.lab.T.Helper()
	before := s.Failures()
	s.UpdateExpecting(cloudformation.StackStatusUpdateComplete, body, options...)
	// An update is complete even if its cleanup could not delete a resource.
	require.Empty(s.lab.T, strings.TrimPrefix(s.Failures(), before), "the cleanup of stack %s failed", s.Name)
}

// UpdateExpecting updates the stack, which must end in a status.
func (s *Stack) UpdateExpecting(status, body string, options ...Option) {
	s.lab.T.Helper()
	require.NoError(s.lab.T, s.StartUpdate(body, options...))
	s.Await(status)
}

// Delete deletes the stack, which must succeed.
func (s *Stack) Delete() {
	s.lab.T.Helper()
	s.DeleteExpecting(cloudformation.StackStatusDeleteComplete)
}

// DeleteExpecting deletes the stack, which must end in a status.
func (s *Stack) DeleteExpecting(status string) {
	s.lab.T.Helper()
	_, err := s.lab.Client.DeleteStack(&cloudformation.DeleteStackInput{StackName: &s.ID})
	require.NoError(s.lab.T, err)
	s.Await(status)
}

// Wait returns the stack's status once no operation is in progress.
func (s *Stack) Wait() (status string) {
	s.lab.T.Helper()
	ended := s.lab.poll(func() bool {
		status = *s.Describe().StackStatus
		return !strings.HasSuffix(status, "_IN_PROGRESS")
	})
	if !ended {
		s.lab.T.Fatalf("stack %s is still %s:\n%s", s.Name, status, formatEvents(s.Events()))
	}
	return status
}

// Await waits for the end of the current operation, which must be a status.
func (s *Stack) Await(status string) {
	s.lab.T.Helper()
	if got := s.Wait(); got != status {
		s.lab.T.Fatalf("stack %s is %s, expected %s:\n%s", s.Name, got, status, s.Failures())
	}
}

// Describe returns the stack's current description.
func (s *Stack) Describe() *cloudformation.Stack {
	s.lab.T.Helper()
	call, out := s.lab.Client.DescribeStacksRequest(&cloudformation.DescribeStacksInput{StackName: &s.ID})
	call.Retryer = client.DefaultRetryer{NumMaxRetries: 8} // a wait polls long enough to meet a busy store
	require.NoError(s.lab.T, call.Send())
	require.Len(s.lab.T, out.Stacks, 1)
	return out.Stacks[0]
}

// Outputs returns the values of the outputs by key.
func (s *Stack) Outputs() map[string]string {
	s.lab.T.Helper()
	values := map[string]string{}
	for _, output := range s.Describe().Outputs {
		values[*output.OutputKey] = aws.StringValue(output.OutputValue)
	}
	return values
}

// Output returns the value of an output, which must exist.
func (s *Stack) Output(key string) string {
	s.lab.T.Helper()
	values := s.Outputs()
	require.Contains(s.lab.T, values, key)
	return values[key]
}

// PhysicalIDs returns the physical IDs of the resources by logical ID.
func (s *Stack) PhysicalIDs() map[string]string {
	s.lab.T.Helper()
	ids := map[string]string{}
	in := &cloudformation.ListStackResourcesInput{StackName: &s.ID}
	err := s.lab.Client.ListStackResourcesPages(in, func(page *cloudformation.ListStackResourcesOutput, _ bool) bool {
		for _, resource := range page.StackResourceSummaries {
			ids[*resource.LogicalResourceId] = aws.StringValue(resource.PhysicalResourceId)
		}
		return true
	})
	require.NoError(s.lab.T, err)
	return ids
}

// PhysicalID returns the physical ID of a resource, which must have one.
func (s *Stack) PhysicalID(logicalID string) string {
	s.lab.T.Helper()
	id := s.PhysicalIDs()[logicalID]
	require.NotEmpty(s.lab.T, id, "the physical ID of %s", logicalID)
	return id
}

// Events returns the stack's events, oldest first.
func (s *Stack) Events() (events []*cloudformation.StackEvent) {
	s.lab.T.Helper()
	in := &cloudformation.DescribeStackEventsInput{StackName: &s.ID}
	err := s.lab.Client.DescribeStackEventsPages(in, func(page *cloudformation.DescribeStackEventsOutput, _ bool) bool {
		events = append(events, page.StackEvents...)
		return true
	})
	require.NoError(s.lab.T, err)
	slices.Reverse(events)
	return events
}

// Failures returns a line for each failure and each start of a rollback, oldest first.
func (s *Stack) Failures() string {
	s.lab.T.Helper()
	return formatEvents(slices.DeleteFunc(s.Events(), func(event *cloudformation.StackEvent) bool {
		status := aws.StringValue(event.ResourceStatus)
		return !strings.HasSuffix(status, "_FAILED") && !strings.HasSuffix(status, "ROLLBACK_IN_PROGRESS")
	}))
}

func formatEvents(events []*cloudformation.StackEvent) string {
	var text strings.Builder
	for _, event := range events {
		fmt.Fprintf(&text, "%s %s: %s\n", aws.StringValue(event.LogicalResourceId),
			aws.StringValue(event.ResourceStatus), aws.StringValue(event.ResourceStatusReason))
	}
	return text.String()
}
