package rds

import (
	"slices"

	"github.com/mulgadc/spinifex/foundation/state/formats"
)

// requireExtended rejects something that a node of an earlier release would drop from a record, until none is left.
func (s *Service) requireExtended(what string) error {
	if s.FormatEnabled(formats.ExtendedSettings) {
		return nil
	}
	return conflicting(formats.NotEnabled, what)
}

// checkExtended applies requireExtended to the members of a request.
func (s *Service) checkExtended(r *request) error {
	storageType := value(r.StorageType)
	isNewLog := func(name string) bool { return name != postgresLog && name != errorLog }
	for _, member := range []struct {
		name  string
		given bool
	}{
		{"MonitoringInterval", value(r.MonitoringInterval) != 0},
		{"MonitoringRoleArn", value(r.MonitoringRoleArn) != ""},
		{"EnablePerformanceInsights", value(r.EnablePerformanceInsights)},
		{"Iops", value(r.Iops) != 0},
		{"StorageThroughput", value(r.StorageThroughput) != 0},
		{"DedicatedLogVolume", value(r.DedicatedLogVolume)},
		{"This StorageType", hasProvisionedIops(storageType) || storageType == auroraOptimized},
		{"This CACertificateIdentifier", !matches(r.CACertificateIdentifier, caName)},
		{"This EngineLifecycleSupport", value(r.EngineLifecycleSupport) == extendedSupport},
		{"This log type", slices.ContainsFunc(r.enabledLogs(), isNewLog)},
	} {
		if member.given {
			return s.requireExtended(member.name)
		}
	}
	return nil
}
