/** The machine under node_exporter's and cAdvisor's names. Pure: the texts of /proc are arguments. */
import { labelsText, type Exposition, type Labels } from './exposition.js';

export interface MachineTexts {
  /** /proc/stat, /proc/loadavg, /proc/meminfo, /proc/diskstats */
  stat: string;
  loadavg: string;
  meminfo: string;
  diskstats: string;
  filesystems: { mountpoint: string; sizeBytes: number; freeBytes: number; availableBytes: number }[];
}

/** USER_HZ, which the kernel shows to programs on every architecture. */
const ticksPerSecond = 100;
const sectorBytes = 512;
const modes = ['user', 'nice', 'system', 'idle', 'iowait', 'irq', 'softirq', 'steal'];
const memoryFields = [
  'MemTotal',
  'MemAvailable',
  'MemFree',
  'Cached',
  'Buffers',
  'Slab',
  'SwapTotal',
  'SwapFree',
];

export function addMachine(out: Exposition, texts: MachineTexts, nowMs: number): void {
  const gauge = (name: string, value: number, labels: Labels = {}): void =>
    out.add('gauge', name, labelsText(labels), value);
  let processors = 0;
  for (const [, cpu = '', times = ''] of texts.stat.matchAll(/^cpu(\d+) (.*)$/gm)) {
    processors++;
    for (const [index, ticks] of times.split(' ').entries()) {
      const mode = modes[index];
      if (mode === undefined) break;
      out.add('counter', 'node_cpu_seconds_total', labelsText({ cpu, mode }), Number(ticks) / ticksPerSecond);
    }
  }
  gauge('machine_cpu_cores', processors);
  gauge('node_boot_time_seconds', Number(/^btime (\d+)$/m.exec(texts.stat)?.[1] ?? 0));
  gauge('node_time_seconds', nowMs / 1000);
  for (const [index, name] of ['node_load1', 'node_load5', 'node_load15'].entries()) {
    gauge(name, Number(texts.loadavg.split(' ')[index] ?? 0));
  }
  const memory = new Map(
    [...texts.meminfo.matchAll(/^(\w+): +(\d+) kB$/gm)].map(([, name, kilobytes]) => [
      name,
      Number(kilobytes) * 1024,
    ]),
  );
  for (const name of memoryFields) gauge(`node_memory_${name}_bytes`, memory.get(name) ?? 0);
  gauge('machine_memory_bytes', memory.get('MemTotal') ?? 0);
  for (const { mountpoint, sizeBytes, freeBytes, availableBytes } of texts.filesystems) {
    gauge('node_filesystem_size_bytes', sizeBytes, { mountpoint });
    gauge('node_filesystem_free_bytes', freeBytes, { mountpoint });
    gauge('node_filesystem_avail_bytes', availableBytes, { mountpoint });
  }
  addDisks(out, texts.diskstats);
}

function addDisks(out: Exposition, diskstats: string): void {
  for (const line of diskstats.split('\n')) {
    const [, , device = '', reads, , sectorsRead, , writes, , sectorsWritten] = line.trim().split(/\s+/);
    // Skip RAM disks, floppy and optical drives, and loop devices, whose I/O is counted on other devices.
    if (device === '' || /^(loop|ram|fd|sr)\d/.test(device)) continue;
    const labels = labelsText({ device });
    const counter = (name: string, value: string | undefined, unit = 1): void =>
      out.add('counter', `node_disk_${name}_total`, labels, Number(value ?? 0) * unit);
    counter('reads_completed', reads);
    counter('writes_completed', writes);
    counter('read_bytes', sectorsRead, sectorBytes);
    counter('written_bytes', sectorsWritten, sectorBytes);
  }
}
