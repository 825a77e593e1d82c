package volume

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

const (
	gibibyte = 1 << 30
	// MaxSize, in GiB, is the largest file that a node with ext4 can hold.
	MaxSize = 16383
	// The throughput of gp3, in MiB/s. The minimum is the default.
	minThroughput, maxThroughput = 125, 2000
)

// volumeType holds AWS's limits for a volume type. A type without maxIOPS has no IOPS parameter.
type volumeType struct {
	minSize, maxSize                          int32
	minIOPS, maxIOPS, defaultIOPS, iopsPerGiB int32
}

func volumeTypes() map[string]volumeType {
	return map[string]volumeType{
		api.VolumeTypeStandard: {minSize: 1, maxSize: 1024},
		api.VolumeTypeGp2:      {minSize: 1, maxSize: MaxSize},
		api.VolumeTypeGp3: {
			minSize:     1,
			maxSize:     MaxSize,
			minIOPS:     3000,
			maxIOPS:     80_000,
			iopsPerGiB:  500,
			defaultIOPS: 3000,
		},
		api.VolumeTypeIo1: {minSize: 4, maxSize: MaxSize, minIOPS: 100, maxIOPS: 64_000, iopsPerGiB: 50},
		api.VolumeTypeIo2: {minSize: 4, maxSize: MaxSize, minIOPS: 100, maxIOPS: 256_000, iopsPerGiB: 1000},
		api.VolumeTypeSt1: {minSize: 125, maxSize: MaxSize},
		api.VolumeTypeSc1: {minSize: 125, maxSize: MaxSize},
	}
}

// volumeOptions are the volume parameters of a request. A nil field keeps the current value.
type volumeOptions struct {
	typ                    *string
	size, iops, throughput *int32
}

// apply applies the options and the defaults of the volume type to a configuration, and validates the result.
func (o volumeOptions) apply(old ec2api.VolumeConfig) (ec2api.VolumeConfig, error) {
	c := ec2api.VolumeConfig{
		Type: cmp.Or(resource.Value(o.typ), old.Type, api.VolumeTypeGp2),
		Size: *cmp.Or(o.size, &old.Size),
	}
	t, ok := volumeTypes()[c.Type]
	switch {
	case !ok:
		return c, aws.Errorf("UnknownVolumeType", "Unsupported volume type '%s'. The types are %s.",
			resource.Clip(c.Type), strings.Join(slices.Sorted(maps.Keys(volumeTypes())), ", "))
	case c.Size < t.minSize || c.Size > t.maxSize:
		return c, aws.Errorf("InvalidParameterValue", "Volume of %dGiB is invalid; %s volumes must be %d to %d GiB.",
			c.Size, c.Type, t.minSize, t.maxSize)
	case o.iops != nil && t.maxIOPS == 0:
		return c, aws.Errorf("InvalidParameterCombination", "The parameter iops is not supported for %s volumes.",
			c.Type)
	case o.throughput != nil && c.Type != api.VolumeTypeGp3:
		return c, aws.Errorf("InvalidParameterCombination",
			"The throughput parameter is not supported for %s volumes.", c.Type)
	case t.maxIOPS == 0:
		return c, nil
	}
	c.IOPS = *cmp.Or(o.iops, new(max(old.IOPS, t.defaultIOPS)))
	if c.IOPS == 0 && o.iops == nil {
		return c, aws.Errorf("InvalidParameterCombination", "The parameter iops must be specified for %s volumes.",
			c.Type)
	}
	if maximum := max(t.minIOPS, min(t.maxIOPS, c.Size*t.iopsPerGiB)); c.IOPS < t.minIOPS || c.IOPS > maximum {
		return c, aws.Errorf("InvalidParameterValue",
			"Volume iops of %d is invalid; %s volumes of %d GiB support %d to %d.",
			c.IOPS, c.Type, c.Size, t.minIOPS, maximum)
	}
	if c.Type != api.VolumeTypeGp3 {
		return c, nil
	}
	c.Throughput = *cmp.Or(o.throughput, new(max(old.Throughput, minThroughput)))
	if maximum := min(maxThroughput, c.IOPS/4); c.Throughput < minThroughput || c.Throughput > maximum {
		return c, aws.Errorf("InvalidParameterValue",
			"Volume throughput of %d is invalid; gp3 volumes with %d iops support %d to %d MiB/s.",
			c.Throughput, c.IOPS, minThroughput, maximum)
	}
	return c, nil
}

// reportedIOPS returns the Iops member of responses. For gp2 it is the baseline that follows from the size.
func reportedIOPS(c ec2api.VolumeConfig) *int32 {
	if c.Type == api.VolumeTypeGp2 {
		return new(min(max(100, 3*c.Size), 16_000))
	}
	return core.NonZero(c.IOPS)
}
