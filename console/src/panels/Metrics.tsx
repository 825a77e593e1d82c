import Box from '@cloudscape-design/components/box'
import Container from '@cloudscape-design/components/container'
import Header from '@cloudscape-design/components/header'
import SpaceBetween from '@cloudscape-design/components/space-between'
import { useRef } from 'react'
import { Await } from '../components/Problem'
import { bytes } from '../data'
import { useLoad } from '../hooks'
import type { Resource } from '../kinds/kind'
import { ask } from '../session'
import { levels, type Point, rates, type Reading } from '../usage'

const maxSamples = 200
/** A balancer's counters move only every 5 seconds, so a shorter span would show steps that are not there. */
const requestSpan = 30

interface ChartProps {
  title: string
  points: Point[]
  limit?: number
  format(n: number): string
}

function Chart({ title, points, limit, format }: ChartProps) {
  const top = Math.max(limit || 1, ...points.map(([, value]) => value))
  const [first, last] = [points[0], points.at(-1)]
  const line = points.length === 1 ? [first, [first[0] + 1, first[1]]] : points
  const x = (at: number) => (at - first[0]) / (line.at(-1)![0] - first[0] || 1)
  const path = line.map(([at, value]) => `${x(at)},${1 - value / top}`).join(' ')
  const time = (point?: Point) => (point ? new Date(point[0] * 1000).toLocaleTimeString() : '\u00a0')
  const now =
    last && format(last[1]) + (limit ? ` of ${format(limit)}` : `, peak ${format(Math.max(...points.map(p => p[1])))}`)
  return (
    <div className="metric">
      <Header variant="h3" description={now ?? 'Not measured yet'}>
        {title}
      </Header>
      <svg className="chart" role="img" aria-label={`${title} over time`} viewBox="0 0 1 1" preserveAspectRatio="none">
        {last && <polygon points={`0,1 ${path} 1,1`} />}
        <polyline points={path} />
      </svg>
      <div className="axis">
        <span>{time(first)}</span>
        <span>{time(last)}</span>
      </div>
    </div>
  )
}

function Charts({ readings }: { readings: Reading[] }) {
  const { limit } = readings.at(-1)!
  const requests = levels(readings, reading => reading.requests)
  return (
    <div className="metrics">
      <Chart
        title="CPU"
        points={rates(
          levels(readings, ({ used }) => used!.cpu / 1e9),
          1,
        )}
        limit={limit.milli_cpu / 1000}
        format={n => `${n.toFixed(2)} vCPUs`}
      />
      <Chart title="Memory" points={levels(readings, ({ used }) => used!.memory)} limit={limit.memory} format={bytes} />
      {requests.length > 0 && (
        <Chart title="Requests" points={rates(requests, requestSpan)} format={n => `${n.toFixed(1)}/s`} />
      )}
    </div>
  )
}

/** Charts of each machine that a resource runs on. */
export default function Metrics({ kind, item }: Resource) {
  const resource = kind.measured!(item)
  const samples = useRef<Reading[][]>([])
  async function sample() {
    const machines: Reading[] = await ask('GetUsage', { resource })
    return (samples.current = [...samples.current, machines].slice(-maxSamples))
  }
  return (
    <Container footer="Sampled while this tab is open.">
      <Await loaded={useLoad(sample, [resource], 3000)}>
        {all => (
          <SpaceBetween size="l">
            {all.at(-1)!.length === 0 && <Box color="text-body-secondary">The resource is not running.</Box>}
            {all.at(-1)!.map(({ name, label }, _, machines) => (
              <div key={name}>
                {machines.length > 1 && <Box variant="h2">{label}</Box>}
                <Charts readings={all.flat().filter(reading => reading.name === name)} />
              </div>
            ))}
          </SpaceBetween>
        )}
      </Await>
    </Container>
  )
}
