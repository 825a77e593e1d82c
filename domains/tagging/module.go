package tagging

import (
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/tagging/taggingapi"
)

// Module describes the Resource Groups Tagging API for the taggable kinds of the other modules.
func Module(kinds []taggingapi.Kind) domainapi.Module {
	return domainapi.Module{Name: "tagging", Operations: New(Deps{Kinds: kinds}).operations()}
}

// Domain returns what the daemon runs.
func (s *Service) Domain() domainapi.Domain {
	return domainapi.Domain{Operations: s.operations()}
}
