import { expect } from 'chai';
import { EnxameError, type ClusterStore, type NodeId } from '#libs/model';
import { homeOf, isActiveMove, volumeMoves, type NodeReference } from '#libs/orchestrator';
import { names, StandbyWorld } from '../standbys/testing/standby-world.js';
import { planStart } from '../volumes/move-rules.js';
import { NoDirectWay } from '../volumes/live-copy.js';
import { NodeVolumes } from '../volumes/node-volumes.js';
import { VolumeLocks } from '../volumes/volume-locks.js';
import type { TransferMode } from './commit.js';
import { Move } from './move.js';
import { partOn, transfer } from './transfer.js';
type Step = (name: string) => void;

const [n1, n3] = ['n1', 'n3'].map((id) => ({ id: id as NodeId, hostname: id })) as [
  NodeReference,
  NodeReference,
];

/** A manager and nodes that do what they are told, until `step` throws. A manager that has thrown stays dead. */
function dependencies(cluster: StandbyWorld, step: Step) {
  const around = <T>(name: string, work: () => T): Promise<T> =>
    Promise.resolve().then(() => {
      step(`before ${name}`);
      const result = work();
      step(`after ${name}`);
      return result;
    });
  const store: ClusterStore = {
    view: () => cluster.world.view,
    watch: () => () => undefined,
    propose: (changes) =>
      around('a write', () => {
        cluster.world.commit(changes);
        cluster.world.settle();
        cluster.world.runFor(2_000);
        return { index: cluster.world.view.index };
      }),
  };
  const volume = { diskBytes: 1, isEmpty: false, users: [], labels: {} };
  const nodes = {
    facts: ({ id }: NodeReference, name: string) =>
      around('facts', () => ({
        freeBytes: 100,
        ...(id === 'n1' && { volume: { ...volume, ...cluster.machines.get(id)!.volumes.get(name) } }),
      })),
    ask: () => Promise.reject(new NoDirectWay()),
    copy: () => around('copy', () => 'digest'),
    digest: () => around('digest', () => 'digest'),
    commit: () => around('install', () => null),
  } as unknown as NodeVolumes;
  return {
    store,
    nodes,
    view: store.view,
    clock: { nowMs: () => cluster.world.nowMs },
    log: () => undefined,
  };
}

async function move(cluster: StandbyWorld, step: Step): Promise<void> {
  const { world } = cluster;
  const fields = {
    moveId: 'move',
    from: n1,
    to: n3,
    replace: false,
    state: 'copying',
    copiedBytes: 0,
    totalBytes: 0,
  } as const;
  world.commit(
    planStart(
      world.view,
      names.map((id) => ({ id, ...fields })),
    ),
  );
  const rows = [...volumeMoves.rows(world.view).all()];
  const running = new Move(dependencies(cluster, step), rows, new AbortController().signal);
  await running
    .run()
    .catch((error: unknown) =>
      isActiveMove(volumeMoves.rows(world.view).get('rows')) ? running.fail(error) : undefined,
    );
}

const replace =
  (mode: TransferMode) =>
  async (cluster: StandbyWorld, step: Step): Promise<void> => {
    const deps = dependencies(cluster, step);
    const request = { volumes: names, operation: 'restore', signal: new AbortController().signal } as const;
    await new VolumeLocks(deps.store, cluster.world.newId).hold(request, (lock) =>
      transfer(deps, lock, {
        mode,
        stage: async () => names.map((name) => partOn(deps.view(), name, n3, lock)),
      }),
    );
  };

const promote =
  (isHomeLost: boolean) =>
  async (cluster: StandbyWorld, step: Step): Promise<void> => {
    if (isHomeLost) cluster.kill('n1');
    cluster.promote({ acceptsLoss: true, isOldNodeOff: true });
    cluster.disturb = (name) => {
      if (cluster.home === 'n1') step(name);
    };
    await cluster.runFor(15_000);
  };

const runners: Record<TransferMode, (cluster: StandbyWorld, step: Step) => Promise<void>> = {
  move,
  handover: promote(false),
  failover: promote(true),
  restore: replace('restore'),
  import: replace('import'),
  undo: replace('undo'),
};

describe('a transfer of two volumes that are mounted together', function () {
  this.timeout(30_000);

  for (const [mode, run] of Object.entries(runners))
    for (const fault of ['one step fails', 'its manager dies'] as const)
      it(`leaves both on one node if ${fault} at any point: ${mode}`, async () => {
        const outcomes = new Set<string>();
        for (let [fatal, steps] = [1, 1]; steps >= fatal; fatal++) {
          const cluster = new StandbyWorld(['n1', 'n2', 'n3']);
          const homes = () => new Set(names.map((name) => homeOf(cluster.world.view, name)?.node?.id));
          cluster.deploy();
          await cluster.runFor(15_000);
          const seen = new Set<number>();
          steps = 0;
          await run(cluster, () => {
            seen.add(homes().size);
            if (++steps === fatal && fault === 'its manager dies') cluster.loseLeader();
            if (steps === fatal || (steps > fatal && fault === 'its manager dies'))
              throw new EnxameError('unavailable', 'killed');
          }).catch(() => undefined);
          expect(
            [...seen.add(homes().size)],
            `the number of homes after a fault at step ${fatal}`,
          ).to.deep.equal([1]);
          outcomes.add(cluster.home);
          if (steps >= fatal) steps = fatal + 1;
        }
        expect([...outcomes].sort()).to.deep.equal([
          'n1',
          mode === 'handover' || mode === 'failover' ? 'n2' : 'n3',
        ]);
      });
});
