package ochre

import (
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/domains/ochre/catalog"
	"github.com/mulgadc/spinifex/domains/ochre/fleet"
	"github.com/mulgadc/spinifex/domains/ochre/guardrail"
	"github.com/mulgadc/spinifex/domains/ochre/meter"
	api "github.com/mulgadc/spinifex/foundation/aws/api/bedrock"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// Bucket has all records of the domain.
const Bucket = "spinifex-ochre"

// Kinds of the resources. They are also their types in ARNs.
const (
	kindGuardrail  = "guardrail"
	kindProfile    = "application-inference-profile"
	kindThroughput = "provisioned-model"
	kindFoundation = "foundation-model"
	// kindSystemProfile is a cross-Region profile, which AWS defines. This cloud has none.
	kindSystemProfile = "inference-profile"
)

// draft is the version of a guardrail that can be changed.
const draft = "DRAFT"

// guard is the draft of a guardrail.
type guard struct {
	resource.Head
	Name        string           `json:"name"`
	Description *string          `json:"description,omitzero"`
	Policy      guardrail.Policy `json:"policy"`
	Updated     time.Time        `json:"updated"`
	// Profile is the ID of a cross-Region guardrail profile, which has no effect.
	Profile string `json:"profile,omitzero"`
	// Number is the last that a version has got.
	Number int `json:"number"`
}

// Kind implements records.Record.
func (*guard) Kind() string { return kindGuardrail }

// guardVersion is a draft as it was when Number was given. Its Request identifies the client token.
type guardVersion guard

// Kind implements records.Record.
func (*guardVersion) Kind() string { return "guardrail-version" }

// Owner implements records.Record.
func (v *guardVersion) Owner() (account, id string) {
	return v.Account, fmt.Sprint(v.ID, "-", v.Number)
}

// profile is another name for a model, with tags and an ARN for policies.
type profile struct {
	resource.Head
	Name        string  `json:"name"`
	Description *string `json:"description,omitzero"`
	Model       string  `json:"model"`
}

// Kind implements records.Record.
func (*profile) Kind() string { return kindProfile }

const loggingID = "invocations"

// logging says where an account's invocations are logged.
type logging struct {
	resource.Head
	Config api.LoggingConfig `json:"config"`
}

// Kind implements records.Record.
func (*logging) Kind() string { return "logging" }

func kinds() records.Kinds {
	return fleet.Kinds(records.Of[guard](1), records.Of[guardVersion](1), records.Of[profile](1), records.Of[logging](1))
}

// GatewayKeys are those that a gateway writes. The catalog, which has command lines, is not among them.
func GatewayKeys() []string {
	return []string{records.Key(catalog.Scope, fleet.KindEndpoint, "*"), catalog.Scope + ".mark", records.Key("*", meter.Kind, "*")}
}
