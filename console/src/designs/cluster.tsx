import type { Data } from '../data'
import { sentence } from '../format'
import { AuditEvents } from '../panels/AuditEvents'
import LogTail from '../panels/LogTail'
import type { Design } from './design'

export const cluster: Design = {
  overview: ({ item }) => ({
    connect: { ARN: item.clusterArn },
    facts: {
      Workload: {
        Services: item.activeServicesCount,
        'Running tasks': item.runningTasksCount,
        'Pending tasks': item.pendingTasksCount,
        'Capacity providers': item.capacityProviders,
      },
    },
  }),
  listed: 'services',
  tabs: { Events: AuditEvents },
}

export const kubernetes: Design = {
  overview({ item }) {
    const network = item.resourcesVpcConfig ?? {}
    const logs = item.logging?.clusterLogging?.flatMap((entry: Data) => (entry.enabled ? entry.types : []))
    return {
      connect: { kubectl: `aws eks update-kubeconfig --name ${item.name}`, 'API server': item.endpoint },
      facts: {
        'Control plane': {
          Kubernetes: item.version,
          Role: item.roleArn,
          Logs: logs?.join(', ') || 'Off',
          Created: item.createdAt,
        },
        Network: {
          VPC: network.vpcId,
          Subnets: network.subnetIds,
          'Security group': network.clusterSecurityGroupId,
          'Public access': network.endpointPublicAccess && network.publicAccessCidrs,
          'Private access': network.endpointPrivateAccess,
        },
      },
    }
  },
  listed: 'node-groups',
  tabs: {
    Logs: ({ item }) => <LogTail scope={{ logGroupName: `/aws/eks/${item.name}/cluster` }} />,
    Events: AuditEvents,
  },
}

export const repository: Design = {
  overview: ({ item: { repositoryUri: uri, imageTagMutability, createdAt } }) => ({
    connect: {
      URI: uri,
      'Log in': `aws ecr get-login-password | docker login --username AWS --password-stdin ${uri.split('/')[0]}`,
      'Build and push': `docker build -t ${uri}:latest .\ndocker push ${uri}:latest`,
    },
    facts: { Settings: { 'Image tags': sentence(imageTagMutability), Created: createdAt } },
  }),
  listed: 'images',
}
