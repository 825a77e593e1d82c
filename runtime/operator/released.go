package operator

import (
	"context"
	"log/slog"
	"time"

	"github.com/mulgadc/spinifex/domains/ceph"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/domains/network"
	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/foundation/pki"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
	statebackup "github.com/mulgadc/spinifex/foundation/state/backup"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/runtime/audit"
	"github.com/mulgadc/spinifex/runtime/backup"
	"github.com/mulgadc/spinifex/runtime/backup/repository"
	"github.com/mulgadc/spinifex/runtime/blobadmin"
	"github.com/mulgadc/spinifex/runtime/cephadmin"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/formatupgrade"
	"github.com/mulgadc/spinifex/runtime/health"
	"github.com/mulgadc/spinifex/runtime/ignored"
	"github.com/mulgadc/spinifex/runtime/keyadmin"
	"github.com/mulgadc/spinifex/runtime/lockadmin"
	"github.com/mulgadc/spinifex/runtime/netadmin"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/nodename"
	"github.com/mulgadc/spinifex/runtime/objects"
	"github.com/mulgadc/spinifex/runtime/status"
	"github.com/mulgadc/spinifex/runtime/status/finding"
	"github.com/mulgadc/spinifex/runtime/status/survey"
	"github.com/mulgadc/spinifex/runtime/sweep"
)

// This file keeps the names that earlier releases exported from this package. New code uses them where they are now.

// Types that have moved.
type (
	BackupLocation         = backup.BackupLocation
	BackupResult           = backup.BackupResult
	BackupSchedule         = backup.BackupSchedule
	BackupStatus           = backup.BackupStatus
	CompleteBackup         = backup.CompleteBackup
	CompleteBackupOptions  = backup.CompleteBackupOptions
	CompleteRestoreOptions = backup.CompleteRestoreOptions
	RestoreOptions         = backup.RestoreOptions
	Restored               = backup.Restored
	S3Backup               = backup.S3Backup
	ScheduledRun           = backup.ScheduledRun
	ScheduledRuns          = backup.ScheduledRuns
	CephAdmin              = cephadmin.CephAdmin
	CephDisk               = cephadmin.CephDisk
	CephStatus             = cephadmin.CephStatus
	Finding                = finding.Finding
	FormatSupport          = formatupgrade.FormatSupport
	FormatUpgrader         = formatupgrade.FormatUpgrader
	IgnoredQuery           = ignored.IgnoredQuery
	IgnoredReport          = ignored.IgnoredReport
	CAStatus               = keyadmin.CAStatus
	CAStep                 = keyadmin.CAStep
	KeyAdmin               = keyadmin.KeyAdmin
	KeyStatus              = keyadmin.KeyStatus
	Rotation               = keyadmin.Rotation
	SealingKeyStatus       = keyadmin.SealingKeyStatus
	LeaderWatch            = lockadmin.LeaderWatch
	LeaseView              = lockadmin.LeaseView
	Lock                   = lockadmin.Lock
	LockAdmin              = lockadmin.LockAdmin
	LockReporter           = lockadmin.LockReporter
	ProcessLocks           = lockadmin.ProcessLocks
	RebuildOptions         = lockadmin.RebuildOptions
	RebuildResult          = lockadmin.RebuildResult
	NetworkHost            = netadmin.NetworkHost
	NetworkTrace           = netadmin.NetworkTrace
	Networks               = netadmin.Networks
	Packet                 = netadmin.Packet
	ClusterStatus          = status.ClusterStatus
	Health                 = status.Health
	NodeStatus             = status.NodeStatus
	ProcessInfo            = survey.ProcessInfo
	ProcessKeys            = survey.ProcessKeys
	SweepItem              = sweep.SweepItem
	SweepResult            = sweep.SweepResult
	Sweeper                = sweep.Sweeper
)

// Constants that have moved.
const (
	BackupLeaseKey    = backup.BackupLeaseKey
	BackupsBucket     = backup.BackupsBucket
	MinBackupInterval = backup.MinBackupInterval
	RestoreBucket     = backup.RestoreBucket
	S3Scheme          = backup.S3Scheme
	LeaveTimeout      = cluster.LeaveTimeout
	MaxIgnored        = ignored.MaxIgnored
	CAAdd             = keyadmin.CAAdd
	CARetire          = keyadmin.CARetire
	CASwitch          = keyadmin.CASwitch
	DefaultGrace      = keyadmin.DefaultGrace
	KeyCurrent        = keyadmin.KeyCurrent
	KeyDistributing   = keyadmin.KeyDistributing
	KeyReplaced       = keyadmin.KeyReplaced
	KeyResealing      = keyadmin.KeyResealing
	KeyRetired        = keyadmin.KeyRetired
	LocksSubject      = lockadmin.LocksSubject
	TransferSubject   = lockadmin.TransferSubject
	FlowsSubject      = netadmin.FlowsSubject
	MaxFlowLines      = netadmin.MaxFlowLines
	PlugSubject       = netadmin.PlugSubject
	Degraded          = status.Degraded
	Healthy           = status.Healthy
	Stopped           = status.Stopped
	ClusterSubject    = survey.ClusterSubject
	SweepSubject      = sweep.SweepSubject
)

// Errors that have moved.
var (
	ErrRestoreIncomplete error = backup.ErrRestoreIncomplete
	ErrHealthy           error = lockadmin.ErrHealthy
	ErrLockNotHeld       error = lockadmin.ErrLockNotHeld
	ErrNoLockBucket      error = lockadmin.ErrNoLockBucket
	ErrRenamed           error = nodename.ErrRenamed
)

// Nothing is [rpc.None].
type Nothing = rpc.None

// Call calls [rpc.CallOwner].
func Call[Response any](
	ctx context.Context, conn *messaging.Conn, subject, owner string, request any, timeout time.Duration,
) (Response, error) {
	return rpc.CallOwner[Response](ctx, conn, subject, owner, request, timeout)
}

// ServeCalls calls [rpc.ServeOwner].
func ServeCalls[Request, Response any](
	ctx context.Context, conn *messaging.Conn, subject string,
	isOwner func(Request) bool, handle func(context.Context, Request) (Response, error),
) error {
	return rpc.ServeOwner(ctx, conn, subject, isOwner, handle)
}

// ScheduledBackups calls [backup.Scheduled] with the lease that a command would create.
func ScheduledBackups(host domainapi.Host, conn *messaging.Conn, lease *kvsync.Lease, version string) domainapi.Domain {
	createLease, err := newCommandLease(host.Config, conn, lockadmin.CreateLeaseKey, lockadmin.CreateLeaseRole)
	if err != nil {
		fail := func(context.Context) error { return err }
		return domainapi.Domain{Loops: []domainapi.Loop{{Name: backup.BackupLeaseKey, Lease: lease, Run: fail}}}
	}
	return backup.Scheduled(host, conn, lease, createLease, version)
}

// Backup calls [backup.Backup].
func Backup(
	ctx context.Context, cfg *config.Config, conn *messaging.Conn, version, path string,
	progress statebackup.Progress,
) (backup.BackupResult, error) {
	return backup.Backup(ctx, cfg, conn, version, path, progress)
}

// CheckCompleteBackups calls [backup.CheckCompleteBackups].
func CheckCompleteBackups(ctx context.Context, conn *messaging.Conn) error {
	return backup.CheckCompleteBackups(ctx, conn)
}

// ParseBackupLocation calls [backup.ParseBackupLocation].
func ParseBackupLocation(location, endpoint string, environ []string) (backup.BackupLocation, error) {
	return backup.ParseBackupLocation(location, endpoint, environ)
}

// RestoreComplete calls [backup.RestoreComplete].
func RestoreComplete(
	ctx context.Context, cfg *config.Config, repo *repository.Repository, log *slog.Logger,
	opts backup.CompleteRestoreOptions,
) (backup.Restored, error) {
	return backup.RestoreComplete(ctx, cfg, repo, log, opts)
}

// OpenS3Backup calls [backup.OpenS3Backup].
func OpenS3Backup(location, endpoint string, environ []string) (*backup.S3Backup, error) {
	return backup.OpenS3Backup(location, endpoint, environ)
}

// ReadBackupStatus calls [backup.ReadBackupStatus].
func ReadBackupStatus(ctx context.Context, cfg *config.Config, conn *messaging.Conn) (*backup.BackupStatus, error) {
	return backup.ReadBackupStatus(ctx, cfg, conn)
}

// SetBackupSchedule calls [backup.SetBackupSchedule].
func SetBackupSchedule(
	ctx context.Context, cfg *config.Config, conn *messaging.Conn, location backup.BackupLocation,
	schedule backup.BackupSchedule,
) error {
	return backup.SetBackupSchedule(ctx, cfg, conn, location, schedule)
}

// DeleteBackupSchedule calls [backup.DeleteBackupSchedule].
func DeleteBackupSchedule(ctx context.Context, cfg *config.Config, conn *messaging.Conn) error {
	return backup.DeleteBackupSchedule(ctx, cfg, conn)
}

// BackupStopped calls [backup.BackupStopped].
func BackupStopped(
	ctx context.Context, cfg *config.Config, version, path string, log *slog.Logger, progress statebackup.Progress,
) (backup.BackupResult, error) {
	return backup.BackupStopped(ctx, cfg, version, path, log, progress)
}

// CheckBackupSource calls [backup.CheckBackupSource].
func CheckBackupSource(ctx context.Context, cfg *config.Config, conn *messaging.Conn) error {
	return backup.CheckBackupSource(ctx, cfg, conn)
}

// CheckRestored calls [backup.CheckRestored].
func CheckRestored(ctx context.Context, conn *messaging.Conn) error {
	return backup.CheckRestored(ctx, conn)
}

// Restore calls [backup.Restore].
func Restore(
	ctx context.Context, cfg *config.Config, path string, log *slog.Logger, opts backup.RestoreOptions,
	progress statebackup.Progress,
) (statebackup.Header, error) {
	return backup.Restore(ctx, cfg, path, log, opts, progress)
}

// ServeInventories calls [blobadmin.ServeInventories].
func ServeInventories(ctx context.Context, conn *messaging.Conn, process string, scrubber *objects.Scrubber) error {
	return blobadmin.ServeInventories(ctx, conn, process, scrubber)
}

// BlobStatus calls [blobadmin.BlobStatus].
func BlobStatus(ctx context.Context, cfg *config.Config, conn *messaging.Conn) (*objects.Status, error) {
	blobs, _, err := blobadmin.BlobStatus(ctx, cfg, conn)
	return blobs, err
}

// ForwardCommandEvents runs an [audit.Backlog] on the spool of a data directory.
func ForwardCommandEvents(ctx context.Context, data *node.DataDir, auditLog *auditlog.Log, log *slog.Logger) error {
	backlog := audit.NewSpooledBacklog(audit.Options{
		Audit: auditLog, Spool: data.Path(audit.SpoolDir), LossFile: data.Path("audit-losses-commands"), Log: log,
	})
	backlog.Open()
	return backlog.Run(ctx)
}

// ScrubBlobs calls [blobadmin.ScrubBlobs].
func ScrubBlobs(
	ctx context.Context, cfg *config.Config, conn *messaging.Conn, progress func(*objects.Scrub),
) (*objects.Scrub, error) {
	return blobadmin.ScrubBlobs(ctx, cfg, conn, progress)
}

// EncryptBlobs calls [blobadmin.EncryptBlobs].
func EncryptBlobs(
	ctx context.Context, cfg *config.Config, conn *messaging.Conn, progress func(*objects.Scrub),
) (*objects.Scrub, int64, error) {
	return blobadmin.EncryptBlobs(ctx, cfg, conn, progress)
}

// OpenBlobs calls [blobadmin.OpenBlobs].
func OpenBlobs(ctx context.Context, cfg *config.Config, conn *messaging.Conn) (*objects.Store, error) {
	return blobadmin.OpenBlobs(ctx, cfg, conn)
}

// NewCephAdmin calls [cephadmin.NewCephAdmin].
func NewCephAdmin(cfg *config.Config, conn *messaging.Conn) cephadmin.CephAdmin {
	return cephadmin.NewCephAdmin(cfg, conn)
}

// CephNodes calls [cephadmin.CephNodes].
func CephNodes(bucket *kvstore.Bucket, self string) func(context.Context) ([]ceph.Node, error) {
	return cephadmin.CephNodes(bucket, self)
}

// ServeLeave calls [cluster.ServeLeave].
func ServeLeave(
	ctx context.Context, conn *messaging.Conn, nodeName string, leave func() error,
	remove func(context.Context, cluster.Member) error,
) error {
	return cluster.ServeLeave(ctx, conn, nodeName, leave, remove)
}

// DeclaredSize calls [cluster.DeclaredSize].
func DeclaredSize(cfg *config.Config) (clustersize.Size, error) {
	return cluster.DeclaredSize(cfg)
}

// ExternalNATS calls [cluster.ExternalNATS].
func ExternalNATS(cfg *config.Config) (messaging.Options, *pki.Identity, error) {
	return cluster.ExternalNATS(cfg)
}

// OpenMembership calls [cluster.OpenMembership].
func OpenMembership(cfg *config.Config, conn *messaging.Conn) (*cluster.Membership, error) {
	return cluster.OpenMembership(cfg, conn)
}

// InProcessOptions calls [cluster.InProcessOptions].
func InProcessOptions(store *node.NATSServer, opts messaging.Options) messaging.Options {
	return cluster.InProcessOptions(store, opts)
}

// OpenStoppedNode calls [cluster.OpenStoppedNode].
func OpenStoppedNode(cfg *config.Config, command string) (*node.DataDir, *cluster.State, error) {
	return cluster.OpenStoppedNode(cfg, command)
}

// CheckClusterState calls [cluster.CheckClusterState].
func CheckClusterState(data *node.DataDir, state *cluster.State) error {
	return cluster.CheckClusterState(data, state)
}

// HasReplicas calls [cluster.HasReplicas].
func HasReplicas(data *node.DataDir) bool {
	return cluster.HasReplicas(data)
}

// SurveyFormats calls [formatupgrade.SurveyFormats].
func SurveyFormats(
	ctx context.Context, conn *messaging.Conn, nodes *kvstore.Bucket, pending []formats.Feature,
) (formatupgrade.FormatSupport, error) {
	return formatupgrade.SurveyFormats(ctx, conn, nodes, pending)
}

// EvaluateFormats calls [formatupgrade.EvaluateFormats].
func EvaluateFormats(
	registered []string, processes []survey.ProcessInfo, pending []formats.Feature,
) formatupgrade.FormatSupport {
	return formatupgrade.EvaluateFormats(registered, processes, pending)
}

// ServeIgnored calls [ignored.ServeIgnored].
func ServeIgnored(at rpc.Endpoint, finders []domainapi.IgnoredFinder) domainapi.Loop {
	return ignored.ServeIgnored(at, finders)
}

// ListIgnored calls [ignored.ListIgnored].
func ListIgnored(ctx context.Context, conn *messaging.Conn, query ignored.IgnoredQuery) (ignored.IgnoredReport, error) {
	return ignored.ListIgnored(ctx, conn, query)
}

// WithKeyAdmin calls [keyadmin.WithKeyAdmin].
func WithKeyAdmin(
	ctx context.Context, cfg *config.Config, conn *messaging.Conn, progress func(string),
	do func(*keyadmin.KeyAdmin) error,
) error {
	return keyadmin.WithKeyAdmin(ctx, cfg, conn, progress, do)
}

// SetPassphrase calls [keyadmin.SetPassphrase].
func SetPassphrase(cfg *config.Config, passphrase []byte) error {
	return keyadmin.SetPassphrase(cfg, passphrase)
}

// FinishProtection calls [keyadmin.FinishProtection].
func FinishProtection(cfg *config.Config) error {
	return keyadmin.FinishProtection(cfg)
}

// InspectKeys calls [keyadmin.InspectKeys].
func InspectKeys(ctx context.Context, cfg *config.Config, conn *messaging.Conn) (*keyadmin.KeyStatus, error) {
	return keyadmin.InspectKeys(ctx, cfg, conn)
}

// NewLeaderWatch calls [lockadmin.NewLeaderWatch].
func NewLeaderWatch(bucket *kvstore.Bucket, leases []*kvsync.Lease) *lockadmin.LeaderWatch {
	return lockadmin.NewLeaderWatch(bucket, leases)
}

// NewLockAdmin calls [lockadmin.NewLockAdmin].
func NewLockAdmin(conn *messaging.Conn) *lockadmin.LockAdmin {
	return lockadmin.NewLockAdmin(conn)
}

// IsNodeRunning calls [lockadmin.IsNodeRunning].
func IsNodeRunning(ctx context.Context, conn *messaging.Conn, nodeName string) (bool, error) {
	return lockadmin.IsNodeRunning(ctx, conn, nodeName)
}

// ServeTransfers calls [lockadmin.ServeTransfers].
func ServeTransfers(ctx context.Context, conn *messaging.Conn, leases []*kvsync.Lease, log *slog.Logger) error {
	return lockadmin.ServeTransfers(ctx, conn, leases, log)
}

// NewNetworks calls [netadmin.NewNetworks].
func NewNetworks(conn *messaging.Conn, log *slog.Logger) *netadmin.Networks {
	return netadmin.NewNetworks(conn, log)
}

// NewPacket calls [netadmin.NewPacket].
func NewPacket(to, protocol string, port int) (netadmin.Packet, error) {
	return netadmin.NewPacket(to, protocol, port)
}

// ServePlugRequests calls [netadmin.ServePlugRequests].
func ServePlugRequests(ctx context.Context, conn *messaging.Conn, node string, service *network.Service) error {
	return netadmin.ServePlugRequests(ctx, conn, node, service)
}

// ServeFlowRequests calls [netadmin.ServeFlowRequests].
func ServeFlowRequests(ctx context.Context, conn *messaging.Conn, node, dir string) error {
	return netadmin.ServeFlowRequests(ctx, conn, node, dir)
}

// CheckRename calls [nodename.CheckRename].
func CheckRename(ctx context.Context, bucket func(string) *kvstore.Bucket, name, nodeID string) error {
	return nodename.CheckRename(ctx, bucket, name, nodeID)
}

// InspectCluster calls [status.InspectCluster].
func InspectCluster(ctx context.Context, cfg *config.Config, conn *messaging.Conn) (*status.ClusterStatus, error) {
	return status.InspectCluster(ctx, cfg, conn)
}

// InspectDisks calls [status.InspectDisks].
func InspectDisks(ctx context.Context, conn *messaging.Conn, state *cluster.State) (*status.ClusterStatus, error) {
	return status.InspectDisks(ctx, conn, state)
}

// Diagnose calls [status.Diagnose].
func Diagnose(ctx context.Context, cfg *config.Config, conn *messaging.Conn) ([]finding.Finding, error) {
	return status.Diagnose(ctx, cfg, conn)
}

// ServeHealthChecks calls [status.ServeHealthChecks].
func ServeHealthChecks(ctx context.Context, conn *messaging.Conn, process string, monitor *health.Monitor) error {
	return status.ServeHealthChecks(ctx, conn, process, monitor)
}

// Sweep calls [sweep.Sweep].
func Sweep(
	ctx context.Context, conn *messaging.Conn, fleet machinesapi.Machines, remove bool,
) (*sweep.SweepResult, error) {
	return sweep.Sweep(ctx, conn, fleet, remove)
}

// PeriodicSweep calls [sweep.PeriodicSweep].
func PeriodicSweep(
	ctx context.Context, conn *messaging.Conn, fleet machinesapi.Machines, open func(string) *kvstore.Bucket,
	log *slog.Logger,
) error {
	return sweep.PeriodicSweep(ctx, conn, fleet, open, log)
}
