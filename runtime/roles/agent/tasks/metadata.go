package tasks

import (
	"maps"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

// document is a JSON object of the task metadata endpoint, version 4.
type document map[string]any

// compact drops the members that have no value.
func (d document) compact() document {
	maps.DeleteFunc(d, func(_ string, v any) bool { return v == "" || v == time.Time{} })
	return d
}

func (p *progress) desiredStatus() string {
	if p.Stopping.IsZero() {
		return "RUNNING"
	}
	return "STOPPED"
}

func (s *supervisor) taskMetadata() document {
	p, size, known := s.snapshot(), s.Record.Spec.Resources, "RUNNING"
	if p.Started.IsZero() {
		known = "PENDING"
	}
	var containers []document
	for i := range p.Containers {
		containers = append(containers, s.containerMetadata(i))
	}
	return document{
		"Cluster": s.spec.Cluster, "TaskARN": s.spec.ARN, "Family": s.spec.Family, "Revision": s.spec.Revision,
		"ServiceName": s.spec.Service, "AvailabilityZone": s.spec.Zone, "LaunchType": s.spec.LaunchType,
		"DesiredStatus": p.desiredStatus(), "KnownStatus": known, "Containers": containers,
		"PullStartedAt": p.PullStarted, "PullStoppedAt": p.PullStopped,
		"Limits": document{"CPU": float64(size.MilliCPU) / 1000, "Memory": size.Memory >> 20},
	}.compact()
}

func (s *supervisor) containerMetadata(i int) document {
	p := s.snapshot()
	c, status := &s.spec.Containers[i], p.Containers[i]
	labels := map[string]string{}
	maps.Copy(labels, c.Labels)
	for name, value := range map[string]string{
		"cluster": s.spec.Cluster, "container-name": c.Name, "task-arn": s.spec.ARN,
		"task-definition-family": s.spec.Family, "task-definition-version": s.spec.Revision,
	} {
		labels["com.amazonaws.ecs."+name] = value
	}
	d := document{
		"DockerId": s.id(i), "Name": c.Name, "DockerName": c.Name, "ContainerARN": c.ARN, "Type": "NORMAL",
		"Image": c.Image, "ImageID": status.Digest, "Labels": labels, "Networks": []document{s.networkMetadata()},
		"DesiredStatus": p.desiredStatus(), "KnownStatus": strings.ToUpper(string(status.State)),
		"CreatedAt": status.Started, "StartedAt": status.Started,
		"Limits": document{"CPU": max(c.CPUShares, 2), "Memory": c.Memory >> 20},
	}
	if status.Exit != nil {
		d["ExitCode"], d["FinishedAt"] = status.Exit.Code, status.Exit.At
	}
	if status.Health == machinesapi.Healthy || status.Health == machinesapi.Unhealthy {
		d["Health"] = document{"status": strings.ToUpper(string(status.Health))}
	}
	if c.Restart != nil {
		d["RestartCount"] = status.Restarts
	}
	if c.Logs != nil {
		d["LogDriver"], d["LogOptions"] = "awslogs", document{"awslogs-group": c.Logs.Group, "awslogs-stream": c.Logs.Stream}
	}
	var ports []document
	for _, b := range status.Bindings {
		ports = append(ports, document{"ContainerPort": b.Port, "HostPort": b.HostPort, "Protocol": b.Protocol()})
		d["Ports"] = ports
	}
	return d.compact()
}

func (s *supervisor) networkMetadata() document {
	d := document{"NetworkMode": s.spec.Network}
	if len(s.nic.IPv4) > 0 {
		own, subnet := s.nic.IPv4[0].Addr(), s.nic.IPv4[0].Masked()
		_, bits, _ := strings.Cut(subnet.String(), "/")
		maps.Copy(d, document{
			"IPv4Addresses": []any{own}, "AttachmentIndex": 0, "MACAddress": s.nic.MAC, "IPv4SubnetCIDRBlock": subnet,
			"SubnetGatewayIpv4Address": subnet.Addr().Next().String() + "/" + bits,
			"DomainNameServers":        []string{vpcResolver}, "PrivateDNSName": s.Record.Spec.Hostname,
		})
	}
	if len(s.nic.IPv6) > 0 {
		d["IPv6Addresses"] = []any{s.nic.IPv6[0].Addr()}
	}
	return d.compact()
}
