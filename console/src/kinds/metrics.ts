// The charts of each kind of resource that has metrics.
import { type Charts, count, duration, percent, rate, size, throughput, total } from '../charts'
import { bytes, type Data, lastPart } from '../data'
import { span } from '../format'

const cpu = percent('CPU', 'CPUUtilization')

export const instanceMetrics = ({ InstanceId }: Data): Charts => ({
  namespace: 'AWS/EC2',
  dimensions: { InstanceId },
  charts: [
    cpu,
    throughput('Network in', 'NetworkIn'),
    throughput('Network out', 'NetworkOut'),
    throughput('Disk reads', 'EBSReadBytes'),
    throughput('Disk writes', 'EBSWriteBytes'),
    { ...count('Failed status checks', 'StatusCheckFailed'), statistic: 'Maximum', limit: 1 },
  ],
})

export const volumeMetrics = ({ VolumeId }: Data): Charts => ({
  namespace: 'AWS/EBS',
  dimensions: { VolumeId },
  charts: [
    rate('Read operations', 'VolumeReadOps'),
    rate('Write operations', 'VolumeWriteOps'),
    throughput('Reads', 'VolumeReadBytes'),
    throughput('Writes', 'VolumeWriteBytes'),
    count('Queue length', 'VolumeQueueLength'),
  ],
  hint: 'A volume has metrics while it is attached to a running instance.',
})

export const serviceMetrics = ({ clusterArn, serviceName }: Data): Charts => ({
  namespace: 'AWS/ECS',
  dimensions: { ClusterName: lastPart(clusterArn), ServiceName: serviceName },
  charts: [cpu, percent('Memory', 'MemoryUtilization')],
})

export const clusterMetrics = ({ clusterName }: Data): Charts => ({
  namespace: 'ECS/ContainerInsights',
  dimensions: { ClusterName: clusterName },
  charts: [count('Tasks', 'TaskCount'), count('Services', 'ServiceCount')],
  hint: 'A cluster has metrics while Container Insights is on. Each service has its own.',
})

export const taskMetrics = (task: Data): Charts => ({
  namespace: 'ECS/ContainerInsights',
  dimensions: {
    ClusterName: lastPart(task.clusterArn),
    TaskDefinitionFamily: lastPart(task.taskDefinitionArn).split(':')[0],
    TaskId: lastPart(task.taskArn),
  },
  charts: [
    { title: 'CPU', metric: 'CpuUtilized', limit: +task.cpu || 0, format: n => `${(n / 1024).toFixed(2)} vCPUs` },
    {
      title: 'Memory',
      metric: 'MemoryUtilized',
      limit: +task.memory || 0,
      format: n => bytes(Math.round(n * 2 ** 20)),
    },
  ],
  hint: 'A task has metrics while Container Insights is set to "enhanced" for its cluster.',
})

export function balancerMetrics({ Type, LoadBalancerArn }: Data): Charts {
  const dimensions = { LoadBalancer: LoadBalancerArn.split(':loadbalancer/')[1] }
  const traffic = throughput('Traffic', 'ProcessedBytes')
  if (Type === 'network') {
    return {
      namespace: 'AWS/NetworkELB',
      dimensions,
      charts: [rate('New connections', 'NewFlowCount'), count('Open connections per zone', 'ActiveFlowCount'), traffic],
      hint: 'Traffic is measured only while the load balancer has no UDP listener.',
    }
  }
  return {
    namespace: 'AWS/ApplicationELB',
    dimensions,
    charts: [
      rate('Requests', 'RequestCount'),
      duration('Response time', 'TargetResponseTime'),
      { ...duration('Response time, 99th percentile', 'TargetResponseTime'), statistic: 'p99' },
      rate('5XX from targets', 'HTTPCode_Target_5XX_Count'),
      rate('5XX from the load balancer', 'HTTPCode_ELB_5XX_Count'),
      traffic,
    ],
  }
}

export const databaseMetrics = ({
  DBInstanceIdentifier,
  DBClusterIdentifier,
  ReadReplicaSourceDBInstanceIdentifier,
}: Data): Charts => ({
  namespace: 'AWS/RDS',
  dimensions: DBInstanceIdentifier ? { DBInstanceIdentifier } : { DBClusterIdentifier },
  charts: [
    cpu,
    count('Connections', 'DatabaseConnections'),
    size('Freeable memory', 'FreeableMemory'),
    size('Free storage', 'FreeStorageSpace'),
    count('Reads per second', 'ReadIOPS'),
    count('Writes per second', 'WriteIOPS'),
    ...(ReadReplicaSourceDBInstanceIdentifier ? [count('Replica lag in seconds', 'ReplicaLag')] : []),
  ],
})

export const natGatewayMetrics = ({ NatGatewayId }: Data): Charts => ({
  namespace: 'AWS/NATGateway',
  dimensions: { NatGatewayId },
  charts: [
    throughput('Sent', 'BytesOutToDestination'),
    throughput('Received', 'BytesInFromDestination'),
    { ...count('Connections', 'ActiveConnectionCount'), statistic: 'Maximum' },
  ],
})

export const bucketMetrics = ({ Name }: Data): Charts => ({
  namespace: 'AWS/S3',
  dimensions: { BucketName: Name },
  charts: [
    { ...size('Size in the standard class', 'BucketSizeBytes'), dimensions: { StorageType: 'StandardStorage' } },
    { ...count('Objects', 'NumberOfObjects'), dimensions: { StorageType: 'AllStorageTypes' } },
  ],
  period: 86_400,
  hint: 'A bucket is measured once a day.',
})

export const functionMetrics = ({ FunctionName }: Data): Charts => ({
  namespace: 'AWS/Lambda',
  dimensions: { FunctionName },
  charts: [
    total('Invocations', 'Invocations'),
    total('Errors', 'Errors'),
    total('Throttles', 'Throttles'),
    { title: 'Duration', metric: 'Duration', format: n => `${Math.round(n)} ms` },
  ],
  hint: 'A function has metrics once it has been invoked.',
})

export const queueMetrics = ({ QueueName }: Data): Charts => ({
  namespace: 'AWS/SQS',
  dimensions: { QueueName },
  charts: [
    count('Messages waiting', 'ApproximateNumberOfMessagesVisible'),
    { title: 'Age of the oldest message', metric: 'ApproximateAgeOfOldestMessage', statistic: 'Maximum', format: span },
    total('Sent', 'NumberOfMessagesSent'),
    total('Deleted', 'NumberOfMessagesDeleted'),
  ],
  hint: 'A queue has metrics while it has messages, and for six hours after its last use.',
})
