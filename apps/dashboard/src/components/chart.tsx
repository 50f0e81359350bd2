/** A time series in a card: its latest value, or the one under the pointer, above a uPlot chart. */
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import uPlot from 'uplot';
import { nowMs } from '../api/connection.js';
import { parameter } from '../shell/router.js';
import { theme } from '../shell/theme.js';

/** A deployment or a scaling decision. */
export interface Mark {
  time: string;
  /** A few characters, drawn in the chart. */
  label: string;
  text: string;
  kind: 'deployment' | 'scaling';
}

interface ChartProps<Point> {
  title: string;
  points: readonly Point[] | undefined;
  value(point: Point): number;
  format(value: number): string;
  /** The name of a CSS variable. */
  color: string;
  /** The axis reaches at least this far, so that noise near zero looks flat. */
  floor: number;
  isBinary?: boolean;
  /** A fixed maximum for the Y axis. */
  top?: number;
  /** How far apart the points are in the last hour, if that is over 10 s. */
  stepSeconds?: number;
  marks?: readonly Mark[];
}

export const historyRange = (): 'hour' | 'day' => (parameter('range') === 'day' ? 'day' : 'hour');

const height = 120;
const spanSecondsMin = 120;
const secondsOf = ({ time }: { time: string }): number => Date.parse(time) / 1_000;
const clockOf = (seconds: number, length: number): string =>
  new Date(seconds * 1_000).toTimeString().slice(0, length);

export function Chart<Point extends { time: string }>(props: ChartProps<Point>) {
  const { title, points = [], value, format, marks = [] } = props;
  const host = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | undefined>(undefined);
  const latest = useRef(props);
  latest.current = props;
  const [hover, setHover] = useState<{ value: number; note: string } | undefined>(undefined);

  useLayoutEffect(() => {
    const element = host.current!;
    const created = new uPlot(
      optionsFor(element, () => latest.current, setHover),
      [[], []],
      element,
    );
    const observer = new ResizeObserver(() => created.setSize({ width: element.clientWidth, height }));
    observer.observe(element);
    plot.current = created;
    return () => {
      observer.disconnect();
      created.destroy();
    };
  }, [theme.value]);
  useLayoutEffect(
    () => plot.current?.setData(seriesOf(points, value, props.stepSeconds)),
    [props.points, marks.length, theme.value],
  );

  const last = points.at(-1);
  const isCurrent = last !== undefined && nowMs() / 1_000 - secondsOf(last) < 180;
  const shown = hover?.value ?? (isCurrent ? value(last) : undefined);
  return (
    <figure class="card chart">
      <figcaption>
        <span>{title}</span>
        <strong>{shown === undefined ? '–' : format(shown)}</strong>
        <small title={hover?.note}>
          {hover?.note ?? (last === undefined && props.points ? 'No data yet' : '')}
        </small>
      </figcaption>
      <div ref={host} aria-hidden="true" />
    </figure>
  );
}

/** Leaves a gap where several steps are missing. */
function seriesOf<Point extends { time: string }>(
  points: readonly Point[],
  value: (point: Point) => number,
  stepSeconds = 10,
): uPlot.AlignedData {
  const gapSeconds = historyRange() === 'day' ? 300 : 6 * stepSeconds;
  const times: number[] = [];
  const values: (number | null)[] = [];
  for (const point of points) {
    const seconds = secondsOf(point);
    if (seconds - (times.at(-1) ?? seconds) > gapSeconds) {
      times.push(seconds - 1);
      values.push(null);
    }
    times.push(seconds);
    values.push(value(point));
  }
  return [times, values];
}

function optionsFor<Point>(
  element: HTMLElement,
  props: () => ChartProps<Point>,
  setHover: (hover: { value: number; note: string } | undefined) => void,
): uPlot.Options {
  // Resolve the CSS variables to colors, because a canvas cannot use them.
  const resolve = (variable: string): string => {
    element.style.color = `var(${variable})`;
    return getComputedStyle(element).color;
  };
  const [line, text, grid] = [resolve(props().color), resolve('--muted'), resolve('--line')];
  const markColors = { deployment: resolve('--violet'), scaling: resolve('--warn') };
  const { fontFamily } = getComputedStyle(element);
  const axis = { stroke: text, font: `12px ${fontFamily}`, ticks: { show: false }, gap: 7 };
  const topOf = (max: number): number => {
    const wanted = Math.max(max * 1.1, props().floor);
    const unit = props().isBinary ? 2 ** Math.floor(Math.log2(wanted)) : 10 ** Math.floor(Math.log10(wanted));
    return unit * ([1, 2, 3, 4, 6, 8].find((factor) => factor * unit >= wanted) ?? 10);
  };
  return {
    width: element.clientWidth,
    height,
    padding: [16, 12, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false }, points: { size: 7, fill: line } },
    scales: {
      x: {
        time: true,
        range: ({ data: [times] }) => {
          const now = nowMs() / 1_000;
          return [Math.min(times[0] ?? now, now - spanSecondsMin), now];
        },
      },
      y: { range: (_plot, _min, max) => [0, props().top ?? topOf(max ?? 0)] },
    },
    axes: [
      {
        ...axis,
        size: 24,
        space: 64,
        grid: { show: false },
        incrs: [60, 120, 300, 600, 900, 1_800, 3_600, 7_200, 14_400, 21_600, 43_200],
        values: (_plot, ticks) => ticks.map((tick) => clockOf(tick, 5)),
      },
      {
        ...axis,
        size: 62,
        grid: { stroke: grid, width: 1 },
        splits: (_plot, _axis, _min, max) => [0, max / 2, max],
        values: (_plot, ticks) => ticks.map((tick) => (tick === 0 ? '0' : props().format(tick))),
      },
    ],
    series: [
      {},
      {
        stroke: line,
        width: 1.75,
        fill: line.replace(')', ', 0.1)'),
        points: { show: ({ data: [times] }) => times.length === 1, size: 5, fill: line },
      },
    ],
    hooks: {
      draw: [(plot) => drawMarks(plot, props().marks ?? [], markColors, fontFamily)],
      setCursor: [
        (plot) => {
          const { idx, left = 0 } = plot.cursor;
          const value = typeof idx === 'number' ? plot.data[1]?.[idx] : undefined;
          if (typeof value !== 'number') return setHover(undefined);
          const mark = props().marks?.find(
            (each) => Math.abs(plot.valToPos(secondsOf(each), 'x') - left) < 8,
          );
          setHover({ value, note: mark?.text ?? clockOf(plot.data[0][idx!]!, 8) });
        },
      ],
    },
  };
}

function drawMarks(
  plot: uPlot,
  marks: readonly Mark[],
  colors: Record<Mark['kind'], string>,
  fontFamily: string,
): void {
  const { ctx, bbox } = plot;
  ctx.save();
  ctx.font = `600 ${10 * devicePixelRatio}px ${fontFamily}`;
  ctx.textAlign = 'center';
  ctx.textBaseline = 'bottom';
  ctx.lineWidth = devicePixelRatio;
  ctx.setLineDash([3 * devicePixelRatio, 3 * devicePixelRatio]);
  let labelEnd = 0;
  for (const mark of marks) {
    const x = Math.round(plot.valToPos(secondsOf(mark), 'x', true));
    if (!(x >= bbox.left && x <= bbox.left + bbox.width)) continue;
    ctx.strokeStyle = ctx.fillStyle = colors[mark.kind];
    ctx.beginPath();
    ctx.moveTo(x, bbox.top);
    ctx.lineTo(x, bbox.top + bbox.height);
    ctx.stroke();
    const half = ctx.measureText(mark.label).width / 2;
    const center = Math.min(x, ctx.canvas.width - half);
    if (center - half < labelEnd) continue;
    ctx.fillText(mark.label, center, bbox.top);
    labelEnd = center + half + 4;
  }
  ctx.restore();
}
