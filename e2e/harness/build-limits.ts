import { expect } from 'chai';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { totalmem } from 'node:os';
import { busyboxImage } from './busybox-image.js';
import { eventually, type CommandResult, type TestCluster } from './cluster.js';

/** Checks the limits around a running step. Then lowers the memory limit, to spare the test machine, and lets the step exceed it. */
export async function expectBuildLimits(
  cluster: TestCluster,
  build: (dockerfile: string) => Promise<CommandResult>,
): Promise<void> {
  const building = build(
    `FROM ${busyboxImage}\nRUN until [ -e /go ]; do sleep 0.1; done; dd if=/dev/zero of=/dev/null bs=300M count=1`,
  );
  const step = await eventually(
    'the step',
    60_000,
    async () =>
      /^(\w+) .*\/go /m.exec(
        await cluster.docker(['ps', '--no-trunc', '--format', '{{.ID}} {{.Command}}']),
      )?.[1],
  );
  const isV2 = existsSync('/sys/fs/cgroup/cgroup.controllers');
  const fileOf = (v1: string, v2: string): string =>
    `/sys/fs/cgroup/${isV2 ? '' : v1.split('.')[0]}/enxame/${cluster.name}/node-1/builds/${isV2 ? v2 : v1}`;
  const [memory, swap] = [
    fileOf('memory.limit_in_bytes', 'memory.max'),
    fileOf('memory.memsw.limit_in_bytes', 'memory.swap.max'),
  ];
  expect(Number(readFileSync(fileOf('cpu.shares', 'cpu.weight')))).to.equal(isV2 ? 10 : 102);
  expect(Number(readFileSync(memory))).to.be.below(0.8 * totalmem());
  expect(await cluster.docker(['exec', step, 'cat', '/proc/1/oom_score_adj'])).to.equal('1000');
  for (const file of [memory, swap].filter(existsSync)) writeFileSync(file, '32M');
  await cluster.tryDocker(['exec', step, 'touch', '/go']);
  const { code, stderr } = await building;
  expect(stderr).to.contain('The build ran out of memory: to protect the services on this node');
  expect(code).to.not.equal(0);
}
