import Button from '@cloudscape-design/components/button'
import { DataTable } from '../components/DataTable'
import { Scalar } from '../components/Scalar'
import { Status } from '../components/Health'
import { inspectServices } from '../health/inspect'
import { useLoad } from '../hooks'
import { deployImage } from '../jobs/service'
import { listAll } from '../kinds/related'
import { pageOf } from '../links'

async function loadRows() {
  const services = await listAll('services')
  const healths = await inspectServices(services)
  return services.map(({ item }, i) => ({ ...item, health: healths[i] }))
}

/** The services of all clusters. */
export function Services() {
  const loaded = useLoad(loadRows, [])
  return (
    <DataTable
      main
      title="ECS services"
      loaded={loaded}
      id={service => service.serviceArn}
      buttons={
        <Button variant="primary" href={pageOf('new', deployImage.key)}>
          {deployImage.title}
        </Button>
      }
      columns={[
        ['Name', 'serviceName', service => <Scalar value={service.serviceArn} />],
        ['Health', 'health.level', service => <Status health={service.health} />],
        ['Cluster', 'clusterArn'],
        ['Definition', 'taskDefinition'],
      ]}
    />
  )
}
