/** A node whose disk is over the threshold removes the images of old versions, and nothing else. */
import { readFileSync, writeFileSync } from 'node:fs';
import { expect } from 'chai';
import { eventually, TestCluster } from '../harness/cluster.js';

describe('cleaning up images', function () {
  this.timeout(300_000);
  const cluster = new TestCluster('e2e-image-cleanup', 1);
  const nameOf = (version: number): string => `127.0.0.1:1/shop:${version}`;
  const imagesOn = async (node: number): Promise<string[]> =>
    (await cluster.docker(['images', '--format', '{{.Tag}}', '127.0.0.1:1/shop'], { node }))
      .split('\n')
      .sort();

  before(async () => {
    await cluster.up();
    await cluster.docker(['load', '-q', '-i', cluster.demoImage('1')]);
    await cluster.docker(['swarm', 'update', '--task-history-limit', '1']);
    const file = `${cluster.stateDir}/node-2/config.json`;
    writeFileSync(
      file,
      JSON.stringify({ ...JSON.parse(readFileSync(file, 'utf8')), imageCleanupThreshold: 0 }),
    );
    const pid = cluster.agentPid(2);
    process.kill(pid, 'SIGTERM');
    await eventually('a new agent', 60_000, async () => cluster.agentPid(2) !== pid && (await imagesOn(2)));
  });
  after(() => cluster.end());

  it("keeps the current version, the rollback target and the user's own images", async () => {
    const build = (version: number, node: number): Promise<string> =>
      cluster.docker(['build', '-q', '-t', nameOf(version), '-'], {
        node,
        input: `FROM scratch\nLABEL version=${version}\n`,
      });
    await build(9, 2);
    await cluster.docker(['create', '--name', 'source', 'enxame/demo:1']);
    const options = ['--detach', '--no-resolve-image', '--update-monitor', '500ms'];
    for (const version of [1, 2, 3]) {
      await cluster.docker(['commit', '--change', `LABEL version=${version}`, 'source', nameOf(version)]);
      const create = [
        'create',
        ...options,
        '--name',
        'shop',
        '--constraint',
        'node.role==worker',
        nameOf(version),
      ];
      const update = ['update', ...options, '--image', nameOf(version), 'shop'];
      await cluster.docker(['service', ...(version === 1 ? create : update)]);
      await eventually(`version ${version}`, 60_000, async () =>
        (await cluster.docker(['ps', '--format', '{{.Image}}'], { node: 2 })).includes(nameOf(version)),
      );
      // A rollback skips a version that never succeeded, and would then need the image before it.
      await eventually(`the success of version ${version}`, 60_000, async () => {
        const history = '/enxame/v1/services/shop/history';
        const { body } = await cluster.ask<{ entries: { outcome: string }[] }>(1, 'GET', history);
        return body.entries[version - 1]?.outcome === 'succeeded';
      });
    }
    await eventually('the first version to go', 150_000, async () => !(await imagesOn(2)).includes('1'));
    expect([await imagesOn(1), await imagesOn(2)]).to.deep.equal([
      ['1', '2', '3'],
      ['2', '3', '9'],
    ]);
  });
});
