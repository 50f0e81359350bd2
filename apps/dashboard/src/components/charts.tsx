/** The charts of a cluster, node, service or task. */
import type { Stats } from '#libs/api-client';
import { seesWholeCluster } from '../api/cluster.js';
import { measured, useLive } from '../api/live.js';
import { bytes, latency, number, percent } from '../format.js';
import { Chart, historyRange, type Mark } from './chart.js';
import { Choice } from './parts.js';

export function useHistory(of: 'cluster' | 'nodes' | 'services' | 'tasks', id?: string): Stats | undefined {
  const isAllowed = of !== 'cluster' || seesWholeCluster();
  const query = { of, id, history: historyRange() };
  return useLive('getStats', isAllowed && { query }, measured).data?.items[0];
}

export const RangeChoice = () => (
  <Choice
    name="range"
    label="Time range"
    options={[
      ['', 'Hour'],
      ['day', 'Day'],
    ]}
  />
);

interface Props {
  stats: Stats | undefined;
  marks?: readonly Mark[];
}

const perSecond = (value: number): string => `${number(value)}/s`;

export function TrafficCharts({ stats, marks }: Props) {
  const shared = { points: stats?.traffic?.history, marks };
  return (
    <>
      <Chart
        {...shared}
        title="Requests"
        value={(point) => point.requestsPerSecond}
        format={perSecond}
        color="--accent"
        floor={1}
      />
      <Chart
        {...shared}
        title="Errors"
        value={(point) => point.errorsPerSecond}
        format={perSecond}
        color="--bad-fill"
        floor={1}
      />
      <Chart
        {...shared}
        title="Latency (p95)"
        value={(point) => point.p95Ms}
        format={latency}
        color="--teal"
        floor={10}
      />
    </>
  );
}

export function UsageCharts({ stats, marks }: Props) {
  const shared = { points: stats?.history, marks, color: '--accent' };
  return (
    <>
      <Chart
        {...shared}
        title="CPU (100% is one core)"
        value={(point) => point.cpus}
        format={percent}
        floor={0.02}
      />
      <Chart
        {...shared}
        title="Memory"
        value={(point) => point.memoryBytes}
        format={bytes}
        floor={2 ** 20}
        isBinary
      />
      <Chart
        {...shared}
        title="Network (in and out)"
        value={(point) => point.receivedBytesPerSecond + point.sentBytesPerSecond}
        format={(value) => `${bytes(value)}/s`}
        floor={2 ** 11}
        isBinary
      />
    </>
  );
}

export function DiskChart({ stats }: Props) {
  return (
    <Chart
      title="Disk used"
      points={stats?.diskHistory}
      value={(point) => 1 - point.freeBytes / point.bytes}
      format={percent}
      color="--accent"
      floor={1}
      top={1}
      stepSeconds={60}
    />
  );
}
