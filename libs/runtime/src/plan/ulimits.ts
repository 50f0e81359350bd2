/** The ulimits of a container's processes, capped at what the node's own processes can grant. */
import { EnxameError } from '#libs/model';
import { rlimitNumbers, type Rlimit, type RlimitName } from '../launcher/launch-plan.js';
import type { ContainerConfig } from '../contract.js';
import { sysResourceCapabilityNumber } from '../sandbox/capabilities.js';

/** Limits of this process, which bound those of its containers. */
export interface NodeLimits {
  /** This process may raise hard limits above its own. */
  mayRaise: boolean;
  /**
   * This process's effective capabilities, as a mask. A container is limited to these, unless it has a user
   * namespace.
   */
  capabilities: bigint;
  hard: ReadonlyMap<RlimitName, bigint>;
  /** This process's OOM score adjustment. Without CAP_SYS_RESOURCE, it cannot give a container a lower one. */
  oomScoreAdj: number;
}

const unlimited = -1n;

/** The row of `/proc/self/limits` for each `setrlimit` resource. */
const procNames: Readonly<Record<RlimitName, string>> = {
  cpu: 'Max cpu time',
  fsize: 'Max file size',
  data: 'Max data size',
  stack: 'Max stack size',
  core: 'Max core file size',
  rss: 'Max resident set',
  nproc: 'Max processes',
  nofile: 'Max open files',
  memlock: 'Max locked memory',
  as: 'Max address space',
  locks: 'Max file locks',
  sigpending: 'Max pending signals',
  msgqueue: 'Max msgqueue size',
  nice: 'Max nice priority',
  rtprio: 'Max realtime priority',
  rttime: 'Max realtime timeout',
};

/** From `/proc/self/limits`, `/proc/self/status` and `/proc/self/oom_score_adj`. */
export function parseNodeLimits(files: { limits: string; status: string; oomScoreAdj: string }): NodeLimits {
  const hard = new Map<RlimitName, bigint>();
  for (const [name, label] of Object.entries(procNames) as [RlimitName, string][]) {
    const line = files.limits.split('\n').find((row) => row.startsWith(`${label} `));
    const [, value] = line?.slice(label.length).trim().split(/\s+/) ?? [];
    if (value !== undefined) hard.set(name, value === 'unlimited' ? unlimited : BigInt(value));
  }
  const capabilities = BigInt(`0x${/^CapEff:\s*([0-9a-f]+)$/m.exec(files.status)?.[1] ?? '0'}`);
  const mayRaise = ((capabilities >> BigInt(sysResourceCapabilityNumber)) & 1n) === 1n;
  return { mayRaise, capabilities, hard, oomScoreAdj: Number(files.oomScoreAdj) };
}

/**
 * Returns the requested limits, lowered to the node's if it cannot grant more. Throws `invalid-argument` for unknown
 * names.
 */
export function planUlimits(ulimits: ContainerConfig['ulimits'], node: NodeLimits): Rlimit[] {
  return ulimits.map(({ name, soft, hard }) => {
    const known = (Object.keys(rlimitNumbers) as RlimitName[]).find((other) => other === name.toLowerCase());
    if (known === undefined) throw new EnxameError('invalid-argument', `invalid ulimit type: ${name}`);
    if (hard !== -1 && (soft === -1 || soft > hard)) {
      throw new EnxameError(
        'invalid-argument',
        `ulimit ${name}: soft limit ${soft} must not exceed the hard limit ${hard}`,
      );
    }
    const ceiling = node.mayRaise ? unlimited : (node.hard.get(known) ?? unlimited);
    return {
      kind: 'rlimit',
      name: known,
      soft: lower(BigInt(soft), ceiling),
      hard: lower(BigInt(hard), ceiling),
    };
  });
}

function lower(wanted: bigint, ceiling: bigint): bigint {
  if (ceiling === unlimited) return wanted;
  return wanted === unlimited || wanted > ceiling ? ceiling : wanted;
}
