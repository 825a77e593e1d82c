import { useEffect, useRef, useState } from 'react'
import type { Edge } from './graph'

const middle = (box: DOMRect) => box.top + box.height / 2
/** Boxes of one column that are closer than this have no other between them. */
const neighbourGap = 40
const detour = 24
const backwardShift = 16

function curve(from: DOMRect, to: DOMRect) {
  // Arrows that point left run lower, so that they do not merge with arrows that point right.
  const shift = from.left - to.left >= 1 ? backwardShift : 0
  const y1 = middle(from) + shift
  const y2 = middle(to) + shift
  if (Math.abs(from.left - to.left) >= 1) {
    const [x1, x2] = from.left < to.left ? [from.right, to.left] : [from.left, to.right]
    return `M${x1} ${y1}C${(x1 + x2) / 2} ${y1} ${(2 * x1 + x2) / 3} ${y2} ${x2 - 8 * Math.sign(x2 - x1)} ${y2}H${x2}`
  }
  const [start, end] = y1 < y2 ? [from.bottom, to.top] : [from.top, to.bottom]
  if (Math.abs(end - start) < neighbourGap) return `M${from.left + from.width / 2} ${start}V${end}`
  return `M${from.right} ${y1}C${from.right + detour} ${y1} ${to.right + detour} ${y2} ${to.right} ${y2}`
}

/** Draws edges between the boxes that the browser has laid out in the parent element. */
export function Arrows({ edges }: { edges: Edge[] }) {
  const svg = useRef<SVGSVGElement>(null)
  const [paths, setPaths] = useState<string[]>([])
  useEffect(() => {
    const map = svg.current!.parentElement!
    function boxOf(href: string) {
      const origin = map.getBoundingClientRect()
      const box = map.querySelector(`[data-node="${CSS.escape(href)}"]`)?.getBoundingClientRect()
      return box && new DOMRect(box.x - origin.x, box.y - origin.y, box.width, box.height)
    }
    const observer = new ResizeObserver(() =>
      setPaths(
        edges
          .map(edge => [boxOf(edge.from), boxOf(edge.to)])
          .flatMap(([from, to]) => (from && to ? curve(from, to) : [])),
      ),
    )
    observer.observe(map)
    return () => observer.disconnect()
  }, [edges])
  return (
    <svg ref={svg} className="arrows" aria-hidden>
      <marker id="arrowhead" viewBox="0 0 8 8" refX="8" refY="4" markerWidth="6" markerHeight="6" orient="auto">
        <polygon points="0,0 8,4 0,8" />
      </marker>
      {paths.map((path, i) => (
        <path key={i} d={path} markerEnd="url(#arrowhead)" />
      ))}
    </svg>
  )
}
