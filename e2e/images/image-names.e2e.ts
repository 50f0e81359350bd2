/** Tests which source decides what a tag means in a cluster, and who may fetch an image from a node. */
import { writeFileSync } from 'node:fs';
import { gzipSync } from 'node:zlib';
import { expect } from 'chai';
import { busyboxArchive } from '../harness/busybox-image.js';
import { eventually, TestCluster } from '../harness/cluster.js';
import { engineStatus, identityOf } from '../harness/engine-port.js';
import { digestOf, layerOfProgram, RegistryGuard, TestRegistry } from '../harness/registry.js';

const createGlobal = ['service', 'create', '-d', '--no-resolve-image', '--mode', 'global'];
const stopAtOnce = ['--stop-signal', 'SIGKILL', '--update-parallelism', '0'];

describe('image names in a cluster', function () {
  this.timeout(180_000);
  const cluster = new TestCluster('e2e-image-names');
  const nodes = [1, 2, 3];
  const [manager, worker, otherWorker] = [1, 2, 3];
  const Cmd = ['/bin/busybox', 'sleep', '1000'];
  let registry: TestRegistry;
  let layer: Buffer;

  const push = (repository: string, version: string): Promise<string> =>
    registry.push(repository, 'latest', layer, { Cmd, Labels: { version } });

  async function load(node: number, tag: string, version: string): Promise<void> {
    const file = `${cluster.stateDir}/image.tar`;
    writeFileSync(file, await busyboxArchive(tag, { Cmd, Labels: { version } }));
    await cluster.docker(['load', '-q', '-i', file], { node });
  }

  const create = (name: string, image: string, ...options: string[]): Promise<string> =>
    cluster.docker([...createGlobal, ...stopAtOnce, '--name', name, ...options, image]);

  /** Waits until no task in `replaced` is left, and returns the version that each node runs. */
  async function versions(service: string, replaced: ReadonlySet<string> = new Set()): Promise<string[]> {
    await eventually(`new tasks of ${service}`, 60_000, async () =>
      (await cluster.allRunning(service, nodes.length)).every(({ ID }) => !replaced.has(ID)),
    );
    const ps = [
      'ps',
      '--filter',
      `label=com.docker.swarm.service.name=${service}`,
      '--format',
      '{{.Label "version"}}',
    ];
    return Promise.all(nodes.map((node) => cluster.docker(ps, { node })));
  }

  async function update(service: string): Promise<string[]> {
    const replaced = new Set((await cluster.tasks(service)).map(({ ID }) => ID));
    await cluster.docker(['service', 'update', '-d', '--force', '--no-resolve-image', service]);
    return versions(service, replaced);
  }

  const everywhere = (version: string): string[] => nodes.map(() => version);

  before(async () => {
    await cluster.up();
    registry = new TestRegistry(cluster.addressOf(manager), 15_071);
    await registry.start();
    layer = await layerOfProgram('/bin/busybox', '/bin/busybox');
  });
  after(async () => {
    registry?.stop();
    await cluster.end();
  });

  it('follow a rebuild on a manager, whatever the registry has, until the manager pushes', async () => {
    const image = `${registry.name}/built:latest`;
    await push('built', 'registry');
    await load(manager, image, 'one');
    await create('built', image);
    expect(await versions('built')).to.deep.equal(everywhere('one'));
    await load(manager, image, 'two');
    expect(await update('built')).to.deep.equal(everywhere('two'));
    await cluster.docker(['push', '-q', image]);
    await push('built', 'three');
    expect(await update('built')).to.deep.equal(everywhere('three'));
  });

  it("follow a worker's rebuild when neither a manager nor the registry has the name", async () => {
    const image = `${registry.name}/on-worker:latest`;
    await load(worker, image, 'one');
    await create('on-worker', image);
    expect(await versions('on-worker')).to.deep.equal(everywhere('one'));
    await load(worker, image, 'two');
    expect(await update('on-worker')).to.deep.equal(everywhere('two'));
  });

  it("follow a moved tag, not a worker's image of that name, also when the registry is gone", async () => {
    const guard = new RegistryGuard(registry, 15_072);
    await guard.start();
    try {
      const image = `${guard.name}/moved:latest`;
      cluster.writeDockerConfig({ auths: { [guard.name]: { auth: guard.encoded } } });
      await push('moved', 'one');
      await load(worker, image, 'mistake');
      await create('moved', image, '--with-registry-auth');
      expect(await versions('moved')).to.deep.equal(everywhere('one'));
      await push('moved', 'two');
      expect(await update('moved')).to.deep.equal(everywhere('two'));
      guard.stop();
      await load(worker, image, 'mistake');
      // Without the registry, a worker's image is used only on that worker.
      expect(await update('moved')).to.deep.equal(['two', 'mistake', 'two']);
    } finally {
      guard.stop();
    }
  });

  it('are served with credentials only to nodes with a task for them, and not at all to a removed node', async () => {
    const guard = new RegistryGuard(registry, 15_073);
    await guard.start();
    const image = `${guard.name}/private:latest`;
    const secret = await layerOfProgram('/bin/busybox', '/private/busybox');
    try {
      cluster.writeDockerConfig({ auths: { [guard.name]: { auth: guard.encoded } } });
      await registry.push('private', 'latest', secret, { Cmd: ['/private/busybox', 'sleep', '1000'] });
      await cluster.docker(['pull', '-q', image]);
    } finally {
      guard.stop();
    }
    await load(manager, 'open:latest', 'one');
    const paths = {
      manifest: `/v2/private/manifests/latest?ns=${guard.name}`,
      layer: `/v2/any/blobs/${digestOf(gzipSync(secret, { level: 1 }))}`,
      open: '/v2/library/open/manifests/latest',
    };
    const statuses = (from: number, node = manager): Promise<unknown[]> =>
      Promise.all(
        Object.values(paths).map((path) =>
          engineStatus(cluster, { as: identityOf(cluster, from), node, path }),
        ),
      );
    expect(await statuses(worker)).to.deep.equal([404, 404, 200]);

    await create('private', image, '--constraint', `node.hostname==node-${worker}`);
    await cluster.allRunning('private', 1, 60_000);
    expect(await statuses(worker)).to.deep.equal([200, 200, 200]);
    expect(await statuses(otherWorker)).to.deep.equal([404, 404, 200]);
    expect(await statuses(otherWorker, worker), 'the copy is private, too').to.deep.equal([404, 404, 404]);

    await cluster.docker(['node', 'rm', '--force', `node-${worker}`]);
    expect(await statuses(worker)).to.deep.equal([403, 403, 403]);
  });
});
