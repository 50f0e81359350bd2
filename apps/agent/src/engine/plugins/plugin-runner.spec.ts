import { expect } from 'chai';
import type { PluginRecord } from './plugin-disk.js';
import { PluginRunner, type PluginRunnerOptions } from './plugin-runner.js';

describe("a plugin's path on the node", () => {
  const disk = { rootOf: () => '/plugin/root', propagatedOf: () => '/plugin/shared' };
  const runner = new PluginRunner({ disk } as unknown as PluginRunnerOptions);
  const record = { id: 'p1', name: 'nfs', config: { PropagatedMount: '/mnt/' } } as PluginRecord;
  const onNode = (path: string): Promise<string> => runner.pathOnNode(record, path).catch(String);

  for (const [inPlugin, expected] of [
    ['/data', '/plugin/root/data'],
    ['/mnt', '/plugin/shared'],
    ['/run/docker/logging', '/run/docker/logging/p1'],
  ])
    it(`is in ${expected} for a path in ${inPlugin}, and cannot lead out of the plugin`, async () => {
      expect(await onNode(`${inPlugin}/a`)).to.equal(`${expected}/a`);
      expect(await onNode(`${inPlugin}/../../other`)).to.include("leads outside the plugin's file system");
    });
});
