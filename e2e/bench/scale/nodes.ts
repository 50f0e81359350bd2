/**
 * A process that hosts many simulated nodes. Its parent sends it orders, and receives notices of what the leader did.
 */
import type { TaskItem } from '#libs/model';
import { SimulatedNode, type Place } from './simulated-node.js';

export type Order =
  | { kind: 'join'; place: Place; from: number; count: number }
  /** While on, each placement is reported individually. */
  | { kind: 'watch'; isOn: boolean }
  | { kind: 'fail-task' }
  | { kind: 'kill-node' };

export type Notice =
  | {
      kind: 'counts';
      registered: number;
      placed: number;
      running: number;
      messages: number;
      bytes: number;
      atMs: number;
    }
  | { kind: 'placed' | 'failed'; serviceId: string; slot: number; atMs: number }
  | { kind: 'killed'; hostname: string; tasks: number; atMs: number }
  | { kind: 'lost'; hostname: string; reason: string };

const joinsAtOnce = 16;
const joinTriesMax = 10;
const countIntervalMs = 100;
const nodes: SimulatedNode[] = [];
let placed = 0;
let isWatched = false;

function tell(notice: Notice): void {
  process.send?.(notice);
}

function placement(kind: 'placed' | 'failed', { serviceId, slot }: TaskItem): void {
  tell({ kind, serviceId, slot, atMs: Date.now() });
}

async function join({ place, from, count }: Extract<Order, { kind: 'join' }>): Promise<void> {
  const numbers = Array.from({ length: count }, (_, index) => from + index).values();
  const next = async (): Promise<void> => {
    for (const number of numbers) {
      const hostname = `simulated-${number}`;
      const address = `${place.subnet ?? '127.100'}.${number >>> 8}.${number & 255}`;
      const node = new SimulatedNode(hostname, address, {
        placed: (task) => {
          placed++;
          if (isWatched) placement('placed', task);
        },
        lost: (reason) => tell({ kind: 'lost', hostname, reason }),
      });
      await joinAtLast(node, place);
      nodes.push(node);
    }
  };
  await Promise.all(Array.from({ length: joinsAtOnce }, next));
}

/** Retries the join, as real nodes do, because the manager may be busy. */
async function joinAtLast(node: SimulatedNode, place: Place): Promise<void> {
  for (let tries = 1; ; tries++) {
    try {
      return await node.join(place);
    } catch (error) {
      if (tries === joinTriesMax) throw error;
    }
  }
}

function failTask(): void {
  for (let tries = 0; tries < nodes.length; tries++) {
    const failed = nodes[Math.floor(Math.random() * nodes.length)]?.failOne(Math.random());
    if (failed !== undefined) return placement('failed', failed);
  }
}

function killNode(): void {
  const node = nodes.pop();
  if (node === undefined) return;
  tell({ kind: 'killed', hostname: node.hostname, tasks: node.running, atMs: Date.now() });
  node.die();
}

process.on('message', (order: Order) => {
  switch (order.kind) {
    case 'join':
      return void join(order);
    case 'watch':
      isWatched = order.isOn;
      return;
    case 'fail-task':
      return failTask();
    case 'kill-node':
      return killNode();
  }
});
process.on('disconnect', () => process.exit());
setInterval(() => {
  const counts = { registered: 0, running: 0, messages: 0, bytes: 0 };
  for (const { isRegistered, running, told } of nodes) {
    if (isRegistered) counts.registered++;
    counts.running += running;
    counts.messages += told.messages;
    counts.bytes += told.bytes;
  }
  tell({ kind: 'counts', placed, ...counts, atMs: Date.now() });
}, countIntervalMs);
