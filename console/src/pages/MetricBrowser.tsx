import Button from '@cloudscape-design/components/button'
import FormField from '@cloudscape-design/components/form-field'
import Header from '@cloudscape-design/components/header'
import { useEffect, useState } from 'react'
import { list } from '../aws/client'
import { resourceBlock } from '../code/terraform'
import { useAction } from '../components/ActionDialog'
import { MetricChart } from '../components/Charts'
import { Choice } from '../components/Choice'
import { DataTable } from '../components/DataTable'
import type { Data } from '../data'
import { useLoad } from '../hooks'
import { alarms, createAlarm } from '../kinds/alarms'
import { pageOf, withQuery } from '../links'
import { useRoute } from '../route'

const statistics = ['Average', 'Sum', 'Minimum', 'Maximum', 'SampleCount', 'p50', 'p90', 'p99']
const dimensionsOf = (metric: Data): string[] =>
  metric.Dimensions?.map(({ Name, Value }: Data) => `${Name}=${Value}`) ?? []
const idOf = (metric: Data) => [metric.Namespace, metric.MetricName, ...dimensionsOf(metric)].join(' ')

function Graph({ metric }: { metric: Data }) {
  const [statistic, setStatistic] = useState(statistics[0])
  const [dialog, open] = useAction()
  useEffect(() => {
    scrollTo(0, 0)
  }, [])
  return (
    <>
      <div className="controls">
        <FormField label="Statistic" description={dimensionsOf(metric).join(', ')}>
          <Choice values={statistics} value={statistic} onChange={setStatistic} />
        </FormField>
        <Button
          onClick={() =>
            open({
              service: alarms.service,
              action: createAlarm(metric, statistic),
              creates: alarms,
              terraform: input => resourceBlock(alarms.terraform!, input),
            })
          }
        >
          Create alarm
        </Button>
      </div>
      <MetricChart metric={metric} statistic={statistic} />
      {dialog}
    </>
  )
}

export function MetricBrowser() {
  const chosen = useRoute().query.get('metric')
  const loaded = useLoad(() => list('cloudwatch', 'ListMetrics', 'Metrics'), [], 30_000)
  const metric = loaded.data?.find(metric => idOf(metric) === chosen)
  return (
    <div className="stack">
      <Header variant="h1" description="Choose a metric to graph it.">
        Metrics
      </Header>
      {metric && <Graph key={chosen} metric={metric} />}
      <DataTable
        title="All metrics"
        loaded={loaded}
        id={idOf}
        columns={[
          [
            'Metric',
            'MetricName',
            metric => (
              <a className="link" href={withQuery(pageOf('metrics'), { metric: idOf(metric) })}>
                {metric.MetricName}
              </a>
            ),
          ],
          ['Namespace', 'Namespace'],
          ['Dimensions', dimensionsOf],
        ]}
      />
    </div>
  )
}
