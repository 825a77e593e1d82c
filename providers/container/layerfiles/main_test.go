package layerfiles

import (
	"testing"

	"github.com/mulgadc/spinifex/internal/testkit/suite"
)

func TestMain(m *testing.M) { suite.Main(m) }
