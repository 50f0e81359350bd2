/**
 * Starts this version on a stopped cluster of every storage format, which must open whole. This is the test of an upgrade
 * that stops all nodes, installs the new version and starts them again.
 */
import { mkdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect } from 'chai';
import { unpack } from './archive.js';
import {
  claimIndex,
  enxame,
  look,
  storedCluster,
  storedManagers,
  storedRow,
  untilAutomatic,
  webPort,
} from './contents.js';
import { lostMembers } from './lost-members.js';
import { eventually, run, TestCluster } from '../harness/cluster.js';
import { itForRelease } from '../harness/release-only.js';

const folder = fileURLToPath(new URL('../../../e2e/formats', import.meta.url));

/** The oldest, the previous release's and the newest. Each sample takes half a minute, so the others run before a release. */
const formatsOfEveryRun = [1, 8, 11];

/** A node gains images and tags when tasks start on it, which depends on the order in which the nodes return. It must lose none. */
function withImagesById(seen: Record<string, unknown>): object {
  const nodes = seen['images'] as { Id: string; RepoTags: string[]; Size: number }[][];
  const images = nodes.map((ofNode) =>
    Object.fromEntries(
      ofNode.map(({ Id, RepoTags, Size }) => [
        Id,
        { Size, tags: Object.fromEntries(RepoTags.map((tag) => [tag, true])) },
      ]),
    ),
  );
  return { ...seen, images };
}

/** A standby gets a newer copy soon after the cluster has started, so the time of the stored one is not compared. */
function readSeen(stateDir: string): Record<string, unknown> {
  const text = readFileSync(join(stateDir, 'seen.json'), 'utf8');
  return JSON.parse(text, (name, value: unknown) => {
    if (name === 'standby') delete (value as { at?: string }).at;
    return value;
  }) as Record<string, unknown>;
}

describe('stored state in', function () {
  this.timeout(300_000);
  const cluster = new TestCluster(storedCluster, 0, storedManagers);
  afterEach(() => cluster.purge());
  after(() => cluster.end());

  /** Each format, with the first commit that wrote it. */
  for (const [format, commit] of [
    [1, 'e70ca73'],
    [2, 'f05ca888'],
    [3, 'e36edd82'],
    [4, 'f7b8baba'],
    [5, '5159433f'],
    [6, '8061365f'],
    [7, '3fa41e9f'],
    [8, '047944f3'],
    [9, '13ec3f2e'],
    [10, '269a1b90'],
    [11, '1e7308ed'],
  ] as const) {
    const test = formatsOfEveryRun.includes(format) ? it : itForRelease;
    test(`format ${format} (${commit}) loads completely: three managers with expired certificates`, async () => {
      await cluster.purge();
      rmSync(cluster.stateDir, { recursive: true, force: true });
      mkdirSync(cluster.stateDir, { recursive: true });
      claimIndex();
      await unpack(join(folder, `format-${format}.tar.br`), cluster.stateDir);
      const stored = readSeen(cluster.stateDir);
      await cluster.start();
      await cluster.allReachable([1, 2, 3], 3);
      await eventually('the container on the overlay network', 60_000, async () => {
        const { body } = await cluster.ask<{ State: { Status: string } }>(
          1,
          'GET',
          '/containers/attached/json',
        );
        return body.State.Status === 'running';
      });
      expect(lostMembers(withImagesById(stored), withImagesById(await look(cluster)))).to.deep.equal([]);
      await eventually('the service answers', 20_000, async () => {
        const answer = await run('curl', ['-sS', '--max-time', '5', `http://127.0.0.1:${webPort}/`]);
        return answer.stdout.includes('version 2');
      });
      if (format >= 5) {
        await enxame(cluster, 'volume restore rows --as restored --node node-1 --yes');
        const directory = await cluster.docker(['volume', 'inspect', '-f', '{{.Mountpoint}}', 'restored']);
        expect(readFileSync(join(directory.trim(), 'first'), 'utf8')).to.equal(storedRow);
      }
      if (format >= 6) {
        await enxame(cluster, 'stack undo blog --yes');
        const image = ['--format', '{{.Spec.TaskTemplate.ContainerSpec.Image}}'];
        expect(await cluster.docker(['service', 'inspect', ...image, 'blog_app'])).to.contain(
          'enxame/demo:1',
        );
      }
      if (format >= 7) await untilAutomatic(cluster);
      if (format >= 11) {
        expect(await enxame(cluster, 'trust ls')).to.match(/ci +deployer +blog--\*/);
        expect(await enxame(cluster, 'preview ls --json')).to.include('preview.example.test');
      }
      expect(await cluster.docker(['service', 'rollback', '--detach', 'web'])).to.contain('web');
      await eventually('the service is back at its first version', 60_000, async () => {
        const answer = await run('curl', ['-sS', '--max-time', '5', `http://127.0.0.1:${webPort}/`]);
        return answer.stdout.includes('version 1');
      });
    });
  }
});
