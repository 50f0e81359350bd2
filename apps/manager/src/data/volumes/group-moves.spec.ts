import { expect } from 'chai';
import { eventually } from '#libs/concurrency/testing';
import type { ClusterStore, TransferFacts } from '#libs/model';
import { isActiveMove, volumeMoves, type NodeReference } from '#libs/orchestrator';
import { MemoryStore } from '../../api/testing/test-api.js';
import { World } from '../../cluster/leader/testing/world.js';
import { relocate } from '../transfers/commit.js';
import { NoDirectWay } from './live-copy.js';
import type { NodeVolumes } from './node-volumes.js';
import { VolumeLocks } from './volume-locks.js';
import { VolumeMover } from './volume-mover.js';
import { VolumesService } from './volumes.service.js';

describe('a move of a volume that services mount beside others', () => {
  let world: World;
  let volumes: VolumesService;
  let nodes: NodeVolumes;
  /** By `NODE/VOLUME`. Otherwise n1 has every volume, and n2 has none. */
  let disks: Record<string, Partial<NonNullable<TransferFacts['volume']>> | undefined>;
  const clock = { nowMs: () => 0 };
  const moves = () => [...volumeMoves.rows(world.view).all()];
  const moving = () =>
    moves()
      .filter(isActiveMove)
      .map(({ id }) => id)
      .sort()
      .join(' ');

  function create(Name: string, sources: string[], Replicas = 1): void {
    const Mounts = sources.map((Source) => ({ Type: 'volume' as const, Source, Target: `/${Source}` }));
    const TaskTemplate = { ContainerSpec: { Image: 'demo:1', Mounts } };
    const Labels: Record<string, string> = Name === 'db' ? { 'enxame.volumes': 'pinned' } : {};
    world.createService({ Name, Labels, TaskTemplate, Mode: { Replicated: { Replicas } } });
    world.runFor(5_000);
  }

  function stopServices(): void {
    for (const { id, spec } of world.view.services.all())
      world.updateService(id, { ...spec, Mode: { Replicated: { Replicas: 0 } } });
    world.runFor(5_000);
  }

  beforeEach(() => {
    world = new World({ prepareMs: () => 100, startMs: () => 100, stopMs: () => 100, lifeMs: () => 100 });
    world.addNode('n1');
    create('db', ['v', 'w']);
    create('s1', ['w', 'x']);
    create('s2', ['x', 'z']);
    create('slots', ['a{{.Task.Slot}}', 'b{{.Task.Slot}}'], 2);
    world.addNode('n2');
    disks = {};
    const store: ClusterStore = {
      view: () => world.view,
      watch: () => () => undefined,
      propose: async (changes) => (world.commit(changes), { index: world.view.index }),
    };
    nodes = {
      facts: async ({ id }: NodeReference, name: string) => {
        const disk = `${id}/${name}` in disks ? disks[`${id}/${name}`] : id === 'n1' && {};
        return {
          freeBytes: 100,
          ...(disk && { volume: { diskBytes: 1, isEmpty: false, users: [], ...disk } }),
        };
      },
    } as unknown as NodeVolumes;
    volumes = new VolumesService(store, nodes, new VolumeLocks(store, world.newId), world.newId, clock);
  });

  for (const [name, together] of [
    ['v', ['w', 'x', 'z']],
    ['z', ['v', 'w', 'x']],
    ['a2', ['b2']],
  ] as const)
    it(`takes ${together.join(', ')} along with ${name}, and is cancelled as one`, async () => {
      expect((await volumes.move(name, { to: 'n2' })).together).to.deep.equal(together);
      expect(moving()).to.equal([name, ...together].sort().join(' '));
      await volumes.cancelMove(name);
      expect(moving()).to.equal('');
    });

  it("lets a script move a stopped service's volumes one by one", async () => {
    stopServices();
    await volumes.move('v', { to: 'n2' });
    for (const move of moves()) {
      world.commit([volumeMoves.patch(move, { state: 'done' }), ...relocate(world.view, move)]);
      disks[`n1/${move.id}`] = { movedTo: 'n2' };
    }
    for (const more of [{}, { from: 'n1' }, { replace: true }, { from: 'n1', replace: true }])
      expect(await volumes.move('z', { to: 'n2', ...more })).to.include({ state: 'done', to: 'n2' });
  });

  it('starts nothing if one of them cannot move', async () => {
    disks['n2/x'] = {};
    expect(await volumes.move('v', { to: 'n2' }).catch(String)).to.contain(
      'volume x must move with v, because services mount them together, but node n2 already has a non-empty volume named x. Use --replace',
    );
    expect(moving()).to.equal('');
    await volumes.move('v', { to: 'n2', replace: true });
    expect(moving()).to.equal('v w x z');
  });

  it('leaves out a volume whose directory is gone', async () => {
    disks['n1/z'] = undefined;
    await volumes.move('v', { to: 'n2' });
    expect(moving()).to.equal('v w x');
  });

  for (const [damaged, state] of [
    ['z', 'failed'],
    ['none', 'done'],
  ])
    it(`is ${state} for all of them if the copy of ${damaged} is damaged`, async () => {
      stopServices();
      await volumes.move('v', { to: 'n2' });
      const store = new MemoryStore();
      store.reset({ nodes: [...world.view.nodes.all()] });
      await store.propose(moves().map(({ version: _version, ...move }) => volumeMoves.put(move)));
      const states = () => Array.from(volumeMoves.rows(store.view()).all(), (move) => move.state);
      const copier: Partial<NodeVolumes> = {
        facts: nodes.facts,
        // The nodes cannot reach each other, so the copies go through the leader.
        ask: () => Promise.reject(new NoDirectWay()),
        copy: async () => 'digest',
        digest: async (_node, name) => {
          if (name === 'z')
            await eventually('the other copies', 5_000, async () =>
              states().every((each) => each !== 'copying'),
            );
          return name === damaged ? 'other' : 'digest';
        },
        commit: async () => null,
        discardCopy: async () => null,
      };
      const mover = new VolumeMover(store, copier as NodeVolumes, () => undefined, clock);
      mover.start();
      await eventually(
        'the end',
        5_000,
        async () => ![...volumeMoves.rows(store.view()).all()].some(isActiveMove),
      ).finally(() => mover.stop());
      expect(states()).to.deep.equal([state, state, state, state]);
    });
});
