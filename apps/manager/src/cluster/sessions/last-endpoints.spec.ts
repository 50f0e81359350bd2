import type { ClusterView, NodeId, ServiceId } from '#libs/model';
import { standbys, volumeLocks } from '#libs/orchestrator';
import { expect } from 'chai';
import { LastEndpoints } from './last-endpoints.js';

interface Story {
  spec?: object;
  hasVolume?: true;
  isReadOnly?: true;
  /** By table: its row for the volume. */
  rows?: Record<string, object>;
  isOnHost?: true;
  /** Fields of the next task, which exists unless the service is global. */
  next?: object;
}

/** Whether the only task is kept while its node is down, and once the node is back. */
function keptIn({ spec, hasVolume, isReadOnly, rows = {}, isOnHost, next }: Story): boolean[] {
  const Mounts = hasVolume ? [{ Type: 'volume', Source: 'data', Target: '/data', ReadOnly: isReadOnly }] : [];
  const revision = { id: 'r', taskTemplate: { ContainerSpec: { Mounts } } };
  const service = { id: 'web', spec: { Name: 'web', TaskTemplate: revision.taskTemplate, ...spec } };
  const base = { serviceId: 'web', revisionId: 'r', slot: 1, networks: isOnHost ? [] : [{}] };
  const old = { ...base, id: 'old', nodeId: 'a', desiredState: 'shutdown', status: { state: 'running' } };
  const successor = { ...base, id: 'next', desiredState: 'running', status: { state: 'pending' }, ...next };
  const last = new LastEndpoints({ nowMs: () => 0, mayBeUp: () => true, mayBeStopping: () => false });
  return ['down', 'ready'].map((state) => {
    const view = {
      services: new Map([['web', service]]),
      revisions: new Map([['r', revision]]),
      nodes: new Map([['a', { status: { state } }]]).set('b', { status: { state: 'ready' } }),
      tasks: new Map([['old', old]]),
      table: (name: string) => {
        const all = [rows[name] ?? []].flat();
        return { size: all.length, all: () => all, get: () => rows[name] };
      },
      tasksOfNode: () => [old],
      tasksOfService: () => ('Mode' in service.spec ? [old] : [old, successor]),
    } as unknown as ClusterView;
    if (state === 'down') last.nodeWentDown(view, 'a' as NodeId);
    last.update(view, 'web' as ServiceId);
    return last.keptOf('web' as ServiceId) !== undefined;
  });
}

describe('the only task on a node whose agent is away', () => {
  const elsewhere = { nodeId: 'b', status: { state: 'preparing' } };
  const standby = { Labels: { 'enxame.standby': '1m' } };
  const copied = { [standbys.name]: { volumes: ['data'] } };
  const promoted = { ...copied, [volumeLocks.name]: { operation: 'promotion', stopsTasksOn: ['a', 'b'] } };
  const backedUp = { [volumeLocks.name]: { operation: 'backup' } };
  const reader = { hasVolume: true, isReadOnly: true } as const;
  const stories: [what: string, story: Story, kept: boolean[]][] = [
    ['stays until its successor runs', { next: elsewhere }, [true, true]],
    ['stays if the service is global', { spec: { Mode: { Global: {} } } }, [true, true]],
    ['stays on the host network until the node is back', { isOnHost: true }, [true, false]],
    ['stays with a volume until the node is back', { hasVolume: true }, [true, false]],
    ['goes if a successor may write another copy', { hasVolume: true, next: elsewhere }, [false, false]],
    ['goes if a standby may take over', { hasVolume: true, spec: standby }, [false, false]],
    ["goes if another service's standby may take over", { hasVolume: true, rows: copied }, [false, false]],
    ['stays if it only reads a volume with a standby', { ...reader, rows: copied }, [true, true]],
    ['stays while the volume that it reads is backed up', { ...reader, rows: backedUp }, [true, true]],
    ['goes once the standby of what it reads takes over', { ...reader, rows: promoted }, [false, false]],
    ['goes once another task runs', { next: { nodeId: 'b', status: { state: 'running' } } }, [false, false]],
  ];
  for (const [what, story, kept] of stories) it(what, () => expect(keptIn(story)).to.deep.equal(kept));
});
