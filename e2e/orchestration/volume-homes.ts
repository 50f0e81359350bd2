/** Pinned, split and anonymous volumes. Needs a running cluster of three nodes with the busybox image. */
import { expect } from 'chai';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { busyboxArchive, busyboxImage } from '../harness/busybox-image.js';
import { enxameMain, eventually, run, type TestCluster } from '../harness/cluster.js';

const waitMs = 60_000;

export function volumeHomeTests(cluster: TestCluster): void {
  const docker = (line: string, node = 1) => cluster.docker(line.split(' '), { node });
  const create = (name: string, options: string, image = busyboxImage) =>
    docker(
      `service create -d --no-resolve-image --stop-grace-period 0s --name ${name} ${options} ${image} sleep 600`,
    );
  const update = (options: string) => docker(`service update -d --no-resolve-image ${options}`);
  const tryEnxame = (line: string) =>
    run(process.execPath, [enxameMain, ...line.split(' ')], {
      env: cluster.dockerEnvironment(),
      timeoutMs: 150_000,
    });
  const statusShows = (pattern: RegExp) =>
    eventually(`the finding ${pattern}`, waitMs, async () =>
      pattern.test((await tryEnxame('status')).stdout),
    );

  async function enxame(line: string): Promise<void> {
    const { code, stderr } = await tryEnxame(line);
    expect(code, stderr).to.equal(0);
  }

  /** Waits for that many running tasks, and returns the numbers of their nodes. */
  function nodesOf(service: string, count = 1): Promise<number[]> {
    return eventually(`the tasks of ${service}`, waitMs, async () => {
      const tasks = await docker(
        `service ps -f desired-state=running --format {{.Node}}:{{.CurrentState}} ${service}`,
      );
      const nodes = Array.from(tasks.matchAll(/node-(\d):Running/g), ([, node]) => Number(node));
      return nodes.length === count && nodes;
    });
  }

  function exec(service: string, command: string): Promise<string> {
    return eventually(`${command} in ${service}`, waitMs, async () => {
      const task = await docker(`service ps -q -f desired-state=running ${service}`);
      return docker(
        `exec ${await docker(`inspect -f {{.Status.ContainerStatus.ContainerID}} ${task}`)} ${command}`,
      );
    });
  }

  async function scaleToZero(service: string, node: number): Promise<void> {
    await docker(`service scale -d ${service}=0`);
    const containers = `ps -aq -f label=com.docker.swarm.service.name=${service}`;
    await eventually('no containers', waitMs, async () => (await docker(containers, node)) === '');
  }

  it('keeps all users of a pinned volume at its home, and never starts them on an empty or old directory', async () => {
    await create('wiki', '-l enxame.volumes=pinned --mount src=pages,dst=/d');
    await create('indexer', '--replicas 2 --mount src=pages,dst=/d');
    const [first = 0] = await nodesOf('wiki');
    expect(await nodesOf('indexer', 2)).to.deep.equal([first, first]);
    await exec('wiki', 'touch /d/old');
    await docker('service rm indexer');

    const second = (first % 3) + 1;
    await enxame(`volume move pages --to node-${second}`);
    expect(await exec('wiki', 'ls /d')).to.equal('old');
    await scaleToZero('wiki', second);
    await eventually('the note on the volume', waitMs, async () =>
      readFileSync(`${cluster.stateDir}/node-${second}/volumes/pages/volume.json`, 'utf8').includes(
        '"isPinned":true',
      ),
    );
    expect(await docker('volume prune -af', second)).to.not.contain('pages');

    // As after a restore, the leader then knows nothing of the move.
    await docker('service rm wiki');
    await enxame('volume forget pages');
    await create(
      'wiki',
      `-l enxame.volumes=pinned --mount src=pages,dst=/d --constraint node.hostname==node-${first}`,
    );
    await statusShows(
      new RegExp(`Volume pages was moved to node-${second}, but its tasks wait on node-${first}`),
    );
    await enxame(`volume use pages --on node-${first}`);
    expect(await exec('wiki', 'ls /d')).to.equal('old');

    await scaleToZero('wiki', first);
    await docker('volume rm pages', first);
    await docker('service scale -d wiki=1');
    await statusShows(new RegExp(`The data of volume pages is missing on node-${first}`));
    expect(await docker('volume ls -q', first)).to.not.contain('pages');
    await enxame('volume forget pages');
    expect(await exec('wiki', 'ls /d')).to.equal('');
    await docker('service rm wiki');
  });

  it('reports a volume that was split before it was pinned, and joins its tasks on the chosen copy', async () => {
    await create('gallery', '--replicas 2 --mount src=photos,dst=/d');
    const [, chosen] = await nodesOf('gallery', 2);
    await update('--label-add enxame.volumes=pinned gallery');
    await statusShows(
      /Volume photos is split: node-\d \(\d.*B\) and node-\d \(\d.*B\)[^]*enxame volume use photos/,
    );
    await enxame(`volume use photos --on node-${chosen}`);
    await eventually('one node', waitMs, async () =>
      (await nodesOf('gallery', 2)).every((node) => node === chosen),
    );
    await update('--label-rm enxame.volumes gallery');
    await eventually('the end of the pin', waitMs, async () => {
      const { body } = await cluster.ask<{ homes: object[] }>(1, 'GET', '/enxame/v1/volume-homes');
      const photos = {
        volume: 'photos',
        node: `node-${chosen}`,
        isPinned: false,
        hasData: true,
        services: ['gallery'],
        copies: [],
      };
      return body.homes.some((home) => isDeepStrictEqual(home, photos));
    });
    await docker('service rm gallery');
  });

  it("hands anonymous volumes and the image's to the replica's next task, and removes them with the service", async () => {
    const folder = mkdtempSync(join(tmpdir(), 'enxame-volume-image-'));
    writeFileSync(
      join(folder, 'image.tar'),
      await busyboxArchive('enxame/store:1', { Volumes: { '/image': {} } }),
    );
    await docker(`load -q -i ${folder}/image.tar`).finally(() => rmSync(folder, { recursive: true }));
    await create('store', '--mount dst=/mount', 'enxame/store:1');
    const [node = 0] = await nodesOf('store');
    await exec('store', 'touch /image/a /mount/b');
    await update('--env-add RELEASE=2 store');
    await exec('store', 'grep -q RELEASE=2 /proc/1/environ');
    await scaleToZero('store', node);
    await docker('volume prune -f', node);
    await docker('service scale -d store=1');
    expect(await exec('store', 'find /image /mount -type f')).to.equal('/image/a\n/mount/b');
    await docker('service rm store');
    const anonymous = 'volume ls -q -f label=com.docker.volume.anonymous';
    await eventually('no volumes', waitMs, async () => (await docker(anonymous, node)) === '');
  });
}
