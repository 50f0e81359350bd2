/**
 * Keeps the newest usage report of every node, and the sums per service. Processing a report takes time proportional to
 * its size. Pure.
 */
import { addUsage, noUsage, type NodeId, type StatsReport, type Usage } from '#libs/model';

export type Subject = 'node' | 'service' | 'task';

interface ServiceSum {
  id: string;
  usage: Usage;
  nodes: number;
}

/** Compact, because a large cluster has millions of pairs of node and service. */
interface Kept {
  atMs: number;
  node: Usage;
  services: ServiceSum[];
  /** Four numbers for each of `services`. */
  shares: Float64Array;
  tasks: string[];
}

export class CurrentUsage {
  readonly #nodes = new Map<string, Kept>();
  readonly #services = new Map<string, ServiceSum>();
  readonly #tasks = new Map<string, Usage>();

  set(nodeId: NodeId, report: StatsReport, atMs: number): void {
    const before = this.#nodes.get(nodeId);
    const entries = Object.entries(report.services);
    const shares = new Float64Array(entries.length * 4);
    const services = entries.map(([id, usage], at) => {
      let sum = this.#services.get(id);
      if (sum === undefined) this.#services.set(id, (sum = { id, usage: noUsage(), nodes: 0 }));
      addUsage(sum.usage, usage);
      sum.nodes++;
      shares.set(usage, at * 4);
      return sum;
    });
    if (before !== undefined) this.#subtract(before);
    for (const [id, usage] of Object.entries(report.tasks)) this.#tasks.set(id, usage);
    this.#nodes.set(nodeId, { atMs, node: report.node, services, shares, tasks: Object.keys(report.tasks) });
  }

  /** Forgets the nodes whose last report is older than `beforeMs`. */
  expire(beforeMs: number): void {
    for (const [nodeId, kept] of this.#nodes) {
      if (kept.atMs >= beforeMs) continue;
      this.#subtract(kept);
      this.#nodes.delete(nodeId);
    }
  }

  of(subject: Subject, id: string): Readonly<Usage> | undefined {
    if (subject === 'task') return this.#tasks.get(id);
    return subject === 'node' ? this.#nodes.get(id)?.node : this.#services.get(id)?.usage;
  }

  /** Yields services first, because their histories matter most if there is no room for all subjects. */
  *all(): Iterable<[subject: `${Subject}/${string}`, usage: Readonly<Usage>]> {
    for (const { id, usage } of this.#services.values()) yield [`service/${id}`, usage];
    for (const [id, { node }] of this.#nodes) yield [`node/${id}`, node];
    for (const [id, usage] of this.#tasks) yield [`task/${id}`, usage];
  }

  #subtract({ services, shares, tasks }: Kept): void {
    for (const [at, sum] of services.entries()) {
      for (let part = 0; part < 4; part++) sum.usage[part]! -= shares[at * 4 + part]!;
      if (--sum.nodes === 0) this.#services.delete(sum.id);
    }
    for (const id of tasks) this.#tasks.delete(id);
  }
}
