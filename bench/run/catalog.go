package main

// catalog lists the benchmarks in the order of the page.
var catalog = []benchmark{
	{
		id: "etcd", section: "locks", seconds: 240, baseline: releaseSource,
		about: "`kvsync`'s leases, beside etcd's locks and raw JetStream writes.",
		peers: []string{"etcd", "nats-server"},
	},
	{
		id: "store", section: "store", seconds: 80, baseline: releaseSource,
		about: "Loading all keys of a bucket, beside the watch of NATS's own client.",
		peers: []string{"nats.go", "nats-server"},
	},
	{
		id: "markers", section: "markers", seconds: 165, baseline: releaseSource,
		about: "What deleted keys cost a list, and what they leave in memory and on disk.",
	},
	{
		id: "gateway/SignedCalls", section: "gateway", seconds: 30,
		about: "Signed API calls through one gateway.",
		peers: []string{"moto"},
	},
	{
		id: "gateway/AuthorizedCalls", section: "authorized calls", seconds: 55,
		about: "Calls that IAM authorizes and the audit log records.",
	},
	{
		id: "gateway/Overload", section: "gateway overload", seconds: 25,
		about: "A quiet account's latency while another account overloads the gateway.",
	},
	{
		id: "writes/ConcurrentWrites", section: "concurrent writes", seconds: 20,
		about: "Concurrent writes in one account.",
	},
	{
		id: "scale/Growth", section: "scale", seconds: 600,
		about: "Creating and describing a resource among many of its kind.",
	},
	{
		id: "cloudformation/LargeStacks", section: "cloudformation", seconds: 50,
		about: "A large stack, beside the same calls made directly.",
	},
	{
		id: "dev/ThrowawayCloud", section: "throwaway cloud", seconds: 80, baseline: notInRelease,
		about: "`spinifex dev`, beside two emulators.",
		peers: []string{"moto", "ministack"},
	},
	{
		id: "dns/AnswersAgainstNSD", section: "dns", seconds: 25,
		about: "DNS queries.",
		peers: []string{"nsd", "knot"},
	},
	{
		id: "dns/Changes", section: "dns-changes", seconds: 50,
		about: "A Route 53 change in a small and a large zone.",
	},
	{
		id: "s3/SmallObjects", section: "s3-small", seconds: 80,
		about: "Small S3 objects.",
		peers: []string{"SeaweedFS", "versitygw"},
	},
	{
		id: "s3/LargeObjects", section: "s3-large", seconds: 90,
		about: "Large S3 objects.",
		peers: []string{"SeaweedFS", "versitygw"},
	},
	{
		id: "s3/Encryption", section: "s3-encryption", seconds: 35,
		about: "The CPU time of an encrypted transfer, beside the cipher alone.",
	},
	{
		id: "s3/Million", section: "s3 index", seconds: 120,
		about: "A large bucket, beside a small one.",
	},
	{
		id: "sqs/Messages", section: "SQS messages", seconds: 70,
		about: "Messages through one queue.",
		peers: []string{"moto", "ministack", "nats-server"},
	},
	{
		id: "sqs/NodeBacklog", section: "SQS backlog", seconds: 240,
		about: "A node with many waiting messages or queues.",
	},
	{
		id: "dynamodb/Requests", section: "DynamoDB requests", seconds: 140, baseline: notInRelease,
		about: "Puts, gets and queries.",
		peers: []string{"dynalite", "ministack"},
		args:  []string{"-rounds=3"},
	},
	{
		id: "dynamodb/LargeTable", section: "DynamoDB large table", seconds: 360, baseline: notInRelease,
		about: "Memory, restarts and reads with a large table.",
	},
	{
		id: "stepfunctions/Executions", section: "Step Functions executions", seconds: 90, baseline: notInRelease,
		about: "Standard executions.",
		peers: []string{"ministack"},
	},
	{
		id: "cloudwatch/Disk", section: "CloudWatch disk", seconds: 780, baseline: releaseSource,
		about: "The disk space of metrics.",
	},
	{
		id: "cloudwatch/Memory", section: "CloudWatch memory", seconds: 90,
		about: "The memory of active metrics.",
	},
	{
		id: "cloudwatch/Read", section: "CloudWatch reads", seconds: 20, baseline: releaseSource,
		about: "Reading one metric among many.",
	},
	{
		id: "ecs/Logs", section: "logs", seconds: 35,
		about: "CloudWatch Logs, beside a plain file.",
		peers: []string{"grep"},
	},
	{
		id: "ecs/LogClients", section: "log-clients", seconds: 25,
		about: "Small batches of log lines from many clients.",
	},
	{
		id: "ecs/Start", section: "ecs-start", seconds: 60,
		about: "Starting ECS tasks.",
		peers: []string{"runc"},
	},
	{
		id: "ecs/Idle", section: "idle", seconds: 240,
		about: "A daemon whose tasks, load balancers and databases get no requests.",
	},
	{
		id: "ecsscheduler/Scheduler", section: "ecs scheduler", seconds: 30, baseline: releaseSource,
		about: "A pass of ECS's scheduler.",
	},
	{
		id: "machines/Machines", section: "machines", seconds: 90,
		about: "Starting containers and instances.",
		peers: []string{"runc", "podman"},
	},
	{
		id: "lambda/Latency", section: "Lambda latency", seconds: 50,
		about: "Cold starts and warm calls.",
		peers: []string{"runc"},
		// The release needs another build of Node.js than the lab provides.
		releaseArgs: []string{"-skip-runtime=nodejs24.x"},
	},
	{
		id: "lambda/Throughput", section: "Lambda throughput", seconds: 25,
		about: "Concurrent warm calls.",
		peers: []string{"ministack"},
	},
	{
		id: "lambda/IdleFunctions", section: "Lambda idle functions", seconds: 180,
		about: "The processes and memory of idle functions.",
	},
	{
		id: "lambda/APIs", section: "REST APIs", seconds: 200, baseline: notInRelease,
		about: "API Gateway's REST and HTTP APIs in front of a function.",
		peers: []string{"ministack"},
	},
	{
		id: "elbv2/LoadBalancer", section: "elbv2", seconds: 60,
		about: "An Application Load Balancer, beside bare HAProxy.",
		peers: []string{"haproxy"},
	},
	{
		id: "network/Networks", section: "network", seconds: 70,
		about: "How soon a change to a VPC takes effect.",
	},
	{
		id: "network/Throughput", section: "network-tcp", seconds: 30,
		about: "TCP between the guests of two hosts, beside a plain bridge.",
	},
	{
		id: "network/Encryption", section: "network-encryption", seconds: 60, baseline: notInRelease,
		about: "Encrypted VPC traffic, beside plain VXLAN.",
	},
	{
		id: "volumes/Encryption", section: "volumes", seconds: 40, baseline: releaseSource,
		about: "An encrypted volume, beside a plain one.",
		peers: []string{"qemu"},
	},
	{
		id: "volumes/Replication", section: "replicated-volumes", seconds: 90, baseline: releaseSource,
		about: "A replicated volume, beside plain RBD and a local volume.",
		peers: []string{"ceph", "qemu"},
	},
	{
		id: "rds/RDS", section: "rds", seconds: 60,
		about: "Operations on a DB instance.",
	},
	{
		id: "rds/Pgbench", section: "rds-pgbench", seconds: 120,
		about: "A DB instance, beside the same PostgreSQL in podman.",
		peers: []string{"podman"},
	},
	{
		id: "eks/EKS", section: "eks", seconds: 30,
		about: "A new Kubernetes cluster, up to its first pod.",
	},
	{
		id: "eks/API", section: "eks-api", seconds: 90,
		about: "The Kubernetes API on a cluster's store, and on etcd.",
		peers: []string{"etcd"},
	},
	{
		id: "ochre/Tokens", section: "ochre", seconds: 100,
		about: "A model through Bedrock's APIs, and called directly.",
		peers: []string{"llama.cpp"},
	},
	{
		id: "images/FirstUse", section: "images", seconds: 120, needsMirror: true,
		about: "The first resources on a host that has to build their images.",
	},
	{
		id: "cluster/Takeover", section: "takeover after a power loss", seconds: 300,
		about: "How long work stops when one of three nodes loses power.",
		args:  []string{"-settle=75s"},
	},
	{
		id: "cluster/Restart", section: "NAT gateway during a restart", seconds: 190, baseline: notSpeed,
		about: "Whether restarting a daemon moves its NAT gateway.",
		args:  []string{"-settle=75s"},
	},
	{
		id: "cluster/Spread", section: "lease spread", seconds: 270, baseline: notSpeed,
		about: "How the leases spread over three nodes.",
	},
	{
		id: "cluster/Idle", section: "idle cluster", seconds: 170,
		about: "What each node of an empty cluster uses.",
		args:  []string{"-settle=95s"},
	},
	{
		id: "cluster/Busy", section: "cluster on a busy machine", seconds: 270,
		about: "Failed calls and failovers under a load that the benchmark creates.",
		args:  []string{"-settle=75s"},
	},
}
