package echo

import (
	"context"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// The types of the API; those of a real service are generated.
type (
	// Tag is a tag of an echo.
	Tag struct {
		Key   *string `json:"Key,omitzero"`
		Value *string `json:"Value,omitzero"`
	}
	// Filter chooses echoes.
	Filter struct {
		Name   *string  `json:"Name,omitzero"`
		Values []string `json:"Values,omitzero"`
	}
	// Echo is an echo as clients see it. Answer is absent until it was heard.
	Echo struct {
		EchoId *string `json:"EchoId,omitzero"`
		Text   *string `json:"Text,omitzero"`
		Answer *string `json:"Answer,omitzero"`
		Tags   []Tag   `json:"Tags,omitzero"`
	}
	// CreateEchoRequest is the input of CreateEcho.
	CreateEchoRequest struct {
		Text        *string `json:"Text,omitzero"`
		ClientToken *string `json:"ClientToken,omitzero"`
		VpcId       *string `json:"VpcId,omitzero"`
		Tags        []Tag   `json:"Tags,omitzero"`
	}
	// CreateEchoResponse is the output of CreateEcho.
	CreateEchoResponse struct {
		Echo *Echo `json:"Echo,omitzero"`
	}
	// DescribeEchoesRequest is the input of DescribeEchoes.
	DescribeEchoesRequest struct {
		EchoIds    []string `json:"EchoIds,omitzero"`
		Filters    []Filter `json:"Filters,omitzero"`
		MaxResults *int32   `json:"MaxResults,omitzero"`
		NextToken  *string  `json:"NextToken,omitzero"`
	}
	// DescribeEchoesResponse is the output of DescribeEchoes.
	DescribeEchoesResponse struct {
		Echoes    []Echo  `json:"Echoes,omitzero"`
		NextToken *string `json:"NextToken,omitzero"`
	}
	// DeleteEchoRequest is the input of DeleteEcho.
	DeleteEchoRequest struct {
		EchoId *string `json:"EchoId,omitzero"`
	}
	// DeleteEchoResponse is the output of DeleteEcho.
	DeleteEchoResponse struct{}
)

// echoKind is what messages and codes call an echo.
func echoKind() resource.Kind {
	return resource.Kind{Record: kindEcho, Prefix: "echo-", Type: "echo", Noun: "echo ID", NotFound: "NoSuchEcho"}
}

func tagRules() resource.TagRules {
	return resource.TagRules{Most: 50, Refuse: func(fault resource.TagFault, key string) *aws.Error {
		return aws.Errorf("InvalidTag", "%s: '%s'", fault, key)
	}}
}

// view is an echo as clients see it.
func view(s *records.Snapshot, e *echo) Echo {
	out := Echo{EchoId: &e.ID, Text: &e.Text}
	for _, t := range e.Tags {
		out.Tags = append(out.Tags, Tag{&t.Key, &t.Value})
	}
	if h := records.Find[heard](s, e.ID); h != nil {
		out.Answer = &h.Text
	}
	return out
}

// CreateEcho calls out a text.
func (s *Service) CreateEcho(ctx context.Context, call *aws.Call, in *CreateEchoRequest) (*CreateEchoResponse, error) {
	var given []resource.Tag
	for _, t := range in.Tags {
		given = append(given, resource.Tag{Key: resource.Value(t.Key), Value: resource.Value(t.Value)})
	}
	tags, err := tagRules().Add(nil, given)
	if err != nil {
		return nil, err
	}
	if err := s.checkVPC(ctx, call, in.VpcId); err != nil {
		return nil, err
	}
	out, err := records.Change(ctx, s.records, func(tx *records.Tx) (*CreateEchoResponse, error) {
		e := &echo{Head: resource.NewHead(call, echoKind().Prefix, tags), Text: *in.Text}
		made, err := resource.Once(tx, call, "echo CreateEcho", in.ClientToken, in, e)
		if err != nil {
			return nil, err
		}
		if made != nil {
			e = made
		} else {
			tx.Put(e)
		}
		answer := view(tx.Snapshot(call.Account), e)
		return &CreateEchoResponse{Echo: &answer}, nil
	}, call.Account)
	return out, resource.StoreError(signingName, err)
}

// checkVPC asks EC2 as the caller, who therefore needs ec2:DescribeVpcs to name a VPC.
func (s *Service) checkVPC(ctx context.Context, call *aws.Call, id *string) error {
	if id == nil {
		return nil
	}
	client := s.host.Client(aws.Identity{Service: signingName + ".amazonaws.com", Caller: call})
	_, err := client.Call(ctx, ec2.Service, ec2.OpDescribeVpcs, &ec2.DescribeVpcsRequest{VpcIds: []string{*id}})
	return err
}

// DescribeEchoes answers the account's echoes.
func (s *Service) DescribeEchoes(ctx context.Context, call *aws.Call,
	in *DescribeEchoesRequest) (*DescribeEchoesResponse, error) {
	now, err := s.records.Read(ctx, call.Account)
	if err != nil {
		return nil, resource.StoreError(signingName, err)
	}
	all := []Echo{}
	for e := range records.Each[echo](now) {
		all = append(all, view(now, e))
	}
	q := resource.Query{Call: call, IDs: in.EchoIds, Max: in.MaxResults, Token: in.NextToken}
	for _, f := range in.Filters {
		q.Filters = append(q.Filters, resource.Filter{Name: resource.Value(f.Name), Values: f.Values})
	}
	page, next, err := resource.List(s.host.Sealer, resource.Listing[Echo]{
		Operation: "echo DescribeEchoes", ID: func(e *Echo) string { return *e.EchoId }, Missing: echoKind().Missing,
		Members: "text=Text",
		Invalid: "InvalidParameterValue", Size: 100,
	}, q, all)
	return &DescribeEchoesResponse{Echoes: page, NextToken: next}, err
}

// DeleteEcho forgets an echo.
func (s *Service) DeleteEcho(ctx context.Context, call *aws.Call, in *DeleteEchoRequest) (*DeleteEchoResponse, error) {
	out, err := records.Change(ctx, s.records, func(tx *records.Tx) (*DeleteEchoResponse, error) {
		e := records.Find[echo](tx.Snapshot(call.Account), resource.Value(in.EchoId))
		if e == nil {
			return nil, echoKind().Missing(resource.Value(in.EchoId))
		}
		tx.Delete(e)
		return &DeleteEchoResponse{}, nil
	}, call.Account)
	return out, resource.StoreError(signingName, err)
}
