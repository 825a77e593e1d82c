package lifecycle

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const (
	keepOne  = `,"countType":"imageCountMoreThan","countNumber":1`
	keepDays = `,"countType":"sinceImagePushed","countUnit":"days","countNumber":3`
)

func policyOf(selections ...string) string {
	for i, s := range selections {
		selections[i] = fmt.Sprintf(`{"rulePriority":%d,"selection":{"tagStatus":%s},"action":{"type":"expire"}}`, i+1, s)
	}
	return `{"rules":[` + strings.Join(selections, ",") + `]}`
}

func TestRulesExpireImagesInOrderOfPriority(t *testing.T) {
	now := time.Now()
	var images []Image
	for age, tags := range []string{"dev-3", "", "prod-2 dev-2", "dev-1", "", "prod-1 dev-0"} {
		images = append(images, Image{fmt.Sprint(age), strings.Fields(tags), now.Add(-24 * time.Hour * time.Duration(age))})
	}
	for text, want := range map[string]map[string]int32{
		policyOf(`"any"` + keepDays):                                           {"4": 1, "5": 1},
		policyOf(`"untagged"` + keepOne):                                       {"4": 1},
		policyOf(`"tagged","tagPatternList":["*-1"]` + keepOne):                {"5": 1},
		policyOf(`"tagged","tagPrefixList":["prod","dev"]` + keepOne):          {"5": 1},
		policyOf(`"tagged","tagPrefixList":["prod"]`+keepOne, `"any"`+keepOne): {"5": 1, "1": 2, "3": 2, "4": 2},
	} {
		p, err := Parse(text)
		require.NoError(t, err)
		assert.Equal(t, want, p.Expired(images, now), text)
	}
}

func TestFaultyPoliciesSayWhatIsAllowed(t *testing.T) {
	for want, text := range map[string]string{
		"1 to 50 rules":                   policyOf(),
		"one JSON object":                 policyOf(`"any"`+keepOne) + "}",
		"unknown field":                   policyOf(`"any","tagPrefix":["a"]` + keepOne),
		"tagPrefixList or tagPatternList": policyOf(`"tagged"` + keepOne),
		"a prefix cannot have any":        policyOf(`"tagged","tagPrefixList":["a*"]` + keepOne),
		"countUnit days":                  policyOf(`"any","countUnit":"days"` + keepOne),
		"at least 1":                      policyOf(`"any","countType":"imageCountMoreThan"`),
		"highest rulePriority":            policyOf(`"any"`+keepOne, `"untagged"`+keepOne),
		"same images":                     policyOf(`"untagged"`+keepOne, `"untagged"`+keepDays),
	} {
		_, err := Parse(text)
		assert.ErrorContains(t, err, want)
	}
}
