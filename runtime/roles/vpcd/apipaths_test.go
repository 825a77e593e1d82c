package vpcd

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestAPIPaths_RevokedBy(t *testing.T) {
	public := netip.MustParseAddr("198.18.0.1")
	s3 := apiPaths{endpoints: map[string]string{"s3": "vpce-1"}}
	both := apiPaths{endpoints: map[string]string{"s3": "vpce-1", "sts": "vpce-2"}}
	s3Public := apiPaths{endpoints: s3.endpoints, public: public}
	bothPublic := apiPaths{endpoints: both.endpoints, public: public}
	for name, c := range map[string]struct {
		granted, current apiPaths
		shared, revoked  bool
	}{
		"unchanged":                {s3Public, s3Public, true, false},
		"endpoint gained":          {s3, both, true, false},
		"address gained":           {s3, s3Public, true, false},
		"endpoint lost":            {both, s3, false, true},
		"endpoint replaced":        {s3, apiPaths{endpoints: map[string]string{"s3": "vpce-3"}}, false, true},
		"address lost":             {s3Public, s3, false, true},
		"address replaced":         {s3Public, apiPaths{endpoints: s3.endpoints, public: public.Next()}, false, true},
		"superseded, shared name":  {s3Public, bothPublic, true, true},
		"superseded, another name": {s3Public, bothPublic, false, false},
	} {
		assert.Equal(t, c.revoked, c.granted.revokedBy(c.current, c.shared), name)
	}
}
