import Alert from '@cloudscape-design/components/alert'
import { lacksCompute } from '../health/rules'
import { live } from '../live'

/** Whether no node can run machines, as in a cloud that was started without root. Only operators can know that. */
export function useNoCompute(): boolean {
  const { operator, cluster } = live.use()
  return operator === true && lacksCompute(cluster?.load ?? [])
}

export const NoCompute = () =>
  useNoCompute() && (
    <Alert type="warning" header="This cloud cannot run instances, containers, functions or databases">
      They need root, so install Spinifex as a service (docs/install.md). Buckets, queues, secrets and DNS work without
      root. The page "Nodes and leases" has each node's reason.
    </Alert>
  )
