import type { HeldImage } from '#libs/model';
import {
  clusterSnapshotsOf,
  expiredStates,
  parseTarget,
  Repository,
  stateFile,
  stateTags,
} from '#libs/restic';
import { expect } from 'chai';
import { mkdtempSync, rmSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { World } from '../../cluster/leader/testing/world.js';
import { backUpImages } from './image-backup.js';

describe("the images in the cluster's backup", function () {
  this.timeout(300_000);
  let directory: string;
  before(() => void (directory = mkdtempSync(join(tmpdir(), 'enxame-image-backup-'))));
  after(() => rmSync(directory, { recursive: true }));

  it('are stored once, unless a registry has them, and removed with the last state that uses them', async () => {
    const world = new World({
      prepareMs: () => 100,
      startMs: () => 100,
      stopMs: () => 1000,
      lifeMs: () => 100,
    });
    world.addNode('n1');
    for (const Name of ['own', 'public'])
      world.createService({
        Name,
        Mode: { Replicated: { Replicas: 0 } },
        TaskTemplate: { ContainerSpec: { Image: Name } },
      });
    const repository = new Repository({
      target: parseTarget(directory),
      name: 'cluster',
      password: 'secret',
    });
    await repository.ensure();
    const list = async () => clusterSnapshotsOf(await repository.snapshots());
    const backUp = async (digest: string, status = 200) => {
      const body = ['own', 'public'].map(
        (reference): HeldImage => ({ reference, digest, isInRegistry: reference === 'public', namedAtMs: 0 }),
      );
      const archive = Object.assign(Readable.from([digest]), {
        statusCode: 200,
        setTimeout: () => undefined,
      });
      const engines = {
        call: async () => ({ status, body }),
        open: async () => archive as unknown as IncomingMessage,
      };
      return backUpImages({
        view: world.view,
        clusterId: 'c',
        writer: 'c',
        stored: (await list()).images,
        repository,
        engines,
        signal: new AbortController().signal,
      });
    };
    const [first, second] = [await backUp('1'), await backUp('2')];
    expect(await backUp('2')).to.deep.equal(second);
    expect(await backUp('2', 500)).to.deep.equal({
      images: second.images,
      failures: ['cannot back up image public: node n1 did not say whether it has the image'],
    });
    for (const { images } of [first, second])
      await repository.backup({
        stdin: Readable.from(['state']),
        filename: stateFile,
        tags: stateTags({ clusterId: 'c', writer: 'c', ancestors: [], services: 2, images }),
      });
    await repository.forget(expiredStates(await list(), 'c', { last: 1 }));
    const { states, images } = clusterSnapshotsOf(await repository.snapshots());
    expect(states.map((state) => state.images)).to.deep.equal([second.images]);
    expect(images).to.deep.equal([
      { id: second.images[0], clusterId: 'c', writer: 'c', reference: 'own', digest: '2' },
    ]);
  });
});
