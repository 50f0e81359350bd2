import { expect } from 'chai';
import { countersV1, countersV2 } from './usage-counters.js';

/** As kernel 6.1 printed them. */
const v1: Readonly<Record<string, string>> = {
  'cpuacct.usage_all': 'cpu user system\n0 1000 20\n1 500 3\n',
  'cpu.stat': 'nr_periods 9\nnr_throttled 4\nthrottled_time 700\n',
  'memory.usage_in_bytes': '5000\n',
  'memory.max_usage_in_bytes': '6000\n',
  'memory.failcnt': '8\n',
  'memory.oom_control': 'oom_kill_disable 0\nunder_oom 0\noom_kill 2\n',
  'memory.stat':
    'cache 1\nrss 2\nswap 3\ninactive_file 4\ntotal_cache 40\ntotal_rss 50\ntotal_swap 60\ntotal_inactive_file 70\n',
  'pids.current': '3\n',
  'blkio.throttle.io_service_bytes_recursive':
    '8:0 Read 4096\n8:0 Write 100\n8:0 Total 4196\n8:16 Read 4\nTotal 4200\n',
  'blkio.throttle.io_serviced_recursive': '8:0 Read 1\n8:0 Write 2\n8:0 Total 3\nTotal 3\n',
};
const v2: Readonly<Record<string, string>> = {
  'cpu.stat': 'usage_usec 30\nuser_usec 20\nsystem_usec 10\nnr_periods 9\nnr_throttled 4\nthrottled_usec 7\n',
  'memory.current': '5000\n',
  'memory.events': 'low 0\nhigh 0\nmax 9\noom 3\noom_kill 2\n',
  'memory.stat': 'anon 50\nfile 40\nkernel 1\ninactive_anon 7\ninactive_file 70\n',
  'pids.current': '3\n',
  'io.stat':
    '8:0 rbytes=4096 wbytes=100 rios=1 wios=2 dbytes=0 dios=0\n8:16 rbytes=4 wbytes=0 rios=0 wios=0\n',
};
const common = {
  memoryBytes: 5000,
  memoryInactiveFileBytes: 70,
  memoryRssBytes: 50,
  memoryCacheBytes: 40,
  pids: 3,
  reads: 1,
  readBytes: 4100,
  writes: 2,
  writtenBytes: 100,
};

describe('counters for metrics', () => {
  it('are read from v1, skipping the files of limits that are not set', () => {
    const asked: string[] = [];
    const read = (_controller: string, file: string): string => {
      asked.push(file);
      return v1[file] ?? '';
    };
    const plain = {
      ...common,
      cpuUserNanoseconds: 1500,
      cpuSystemNanoseconds: 23,
      memorySwapBytes: 60,
      memoryPeakBytes: 6000,
      memoryFailures: 0,
      memoryKills: 0,
    };
    expect(countersV1(read, { hasCpuQuota: false, hasMemoryLimit: false })).to.deep.equal(plain);
    expect(asked).to.not.include.members(['cpu.stat']).and.not.include.members(['memory.failcnt']);
    expect(countersV1(read, { hasCpuQuota: true, hasMemoryLimit: true })).to.deep.equal({
      ...plain,
      memoryFailures: 8,
      memoryKills: 2,
      throttling: { periods: 9, throttledPeriods: 4, throttledNanoseconds: 700 },
    });
  });

  it('are the same on v2, except for those that v2 lacks', () => {
    const counters = countersV2((file) => v2[file] ?? '', { hasCpuQuota: true, hasMemoryLimit: true });
    expect(counters).to.deep.equal({
      ...common,
      memoryKills: 2,
      cpuUserNanoseconds: 20_000,
      cpuSystemNanoseconds: 10_000,
      throttling: { periods: 9, throttledPeriods: 4, throttledNanoseconds: 7_000 },
    });
  });

  it('are 0 for a cgroup that is gone', () => {
    const counters = countersV1(() => '', { hasCpuQuota: false, hasMemoryLimit: false });
    expect(Object.values(counters).every((value) => value === 0)).to.equal(true);
  });
});
