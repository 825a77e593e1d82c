package ochre

import (
	"fmt"
	"path"
	"strings"

	"github.com/mulgadc/spinifex/domains/ochre/catalog"
	"github.com/mulgadc/spinifex/domains/ochre/engine"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/bedrock"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

var errNoModel error = engine.Invalid("The provided model identifier is invalid.")

var errSystemProfile error = engine.Invalid("The provided model identifier is invalid. This cloud has no " +
	"cross-Region inference profiles. Use a model ID from ListFoundationModels.")

// modelKind distinguishes a cross-Region profile, GEOGRAPHY.PROVIDER.NAME, from a foundation model, PROVIDER.NAME.
func modelKind(call *aws.Call, name string) string {
	geography, model, _ := strings.Cut(idOf(call, kindSystemProfile, name), ".")
	switch geography {
	case "global", "us", "us-gov", "eu", "apac", "au", "ca", "jp":
		if strings.Contains(model, ".") {
			return kindSystemProfile
		}
	}
	return kindFoundation
}

func findModel(shared *records.Snapshot, call *aws.Call, name string) (*catalog.Model, error) {
	if m := catalog.Find(shared, idOf(call, kindFoundation, name)); m != nil {
		return m, nil
	}
	if modelKind(call, name) == kindSystemProfile {
		return nil, errSystemProfile
	}
	return nil, errNoModel
}

func modelView(call *aws.Call, m *catalog.Model) api.FoundationModelSummary {
	out := api.FoundationModelSummary{
		ModelId: &m.ID, ModelArn: new(arnOf(call, kindFoundation, m.ID)),
		// The API allows names of 20 characters.
		ModelName: new(fmt.Sprintf("%.20s", path.Base(m.Name))), ProviderName: new(fmt.Sprintf("%.20s", m.Provider())),
		InputModalities: []string{"TEXT"}, OutputModalities: []string{"TEXT"}, CustomizationsSupported: []string{},
		InferenceTypesSupported: api.InferenceTypeValues(), ResponseStreamingSupported: new(m.Task == catalog.Chat),
		ModelLifecycle: &api.FoundationModelLifecycle{Status: new("ACTIVE"), StartOfLifeTime: &m.Added},
	}
	if m.Images {
		out.InputModalities = append(out.InputModalities, "IMAGE")
	}
	if m.Task == catalog.Embedding {
		out.OutputModalities = []string{"EMBEDDING"}
	}
	return out
}

// passes reports whether a value passes an optional filter.
func passes(filter *string, value string) bool {
	return filter == nil || strings.EqualFold(*filter, value)
}

func (s *Service) listModels(_ *records.Snapshot, call *aws.Call,
	in *api.ListFoundationModelsRequest) (*api.ListFoundationModelsResponse, error) {
	out := []api.FoundationModelSummary{}
	for _, m := range catalog.All(s.shared()) {
		v := modelView(call, m)
		if in.ByCustomizationType == nil && passes(in.ByProvider, m.Provider()) && passes(in.ByOutputModality, v.OutputModalities[0]) {
			out = append(out, v)
		}
	}
	return &api.ListFoundationModelsResponse{ModelSummaries: out}, nil
}

func (s *Service) getModel(_ *records.Snapshot, call *aws.Call,
	in *api.GetFoundationModelRequest) (*api.GetFoundationModelResponse, error) {
	m, err := findModel(s.shared(), call, *in.ModelIdentifier)
	if err != nil {
		return nil, err
	}
	return &api.GetFoundationModelResponse{ModelDetails: new(api.FoundationModelDetails(modelView(call, m)))}, nil
}

// getAvailability tells whether a node can serve the model. There are no agreements to accept.
func (s *Service) getAvailability(_ *records.Snapshot, call *aws.Call,
	in *api.GetFoundationModelAvailabilityRequest) (*api.GetFoundationModelAvailabilityResponse, error) {
	m, err := findModel(s.shared(), call, *in.ModelId)
	if err != nil {
		return nil, err
	}
	available := new("AVAILABLE")
	out := &api.GetFoundationModelAvailabilityResponse{ModelId: &m.ID, AuthorizationStatus: new("AUTHORIZED"),
		AgreementAvailability: &api.AgreementAvailability{Status: available}, EntitlementAvailability: available,
		RegionAvailability: available}
	if len(entryOf(s.records, m).Nodes) == 0 {
		out.RegionAvailability = new("NOT_AVAILABLE")
	}
	return out, nil
}
