/** Resources that a node's configuration names, reserved by services. */
import { readFileSync, writeFileSync } from 'node:fs';
import { expect } from 'chai';
import { busyboxImage, loadBusybox } from '../harness/busybox-image.js';
import { eventually, TestCluster } from '../harness/cluster.js';

describe('generic resources', function () {
  this.timeout(120_000);
  const cluster = new TestCluster('e2e-generic', 1);
  const docker = (...args: string[]): Promise<string> => cluster.docker(args);

  /** Sets the node's resources and reloads its configuration, as `systemctl reload` does. */
  async function give(node: number, genericResources: string[]): Promise<void> {
    const file = `${cluster.stateDir}/node-${node}/config.json`;
    const config = JSON.parse(readFileSync(file, 'utf8')) as object;
    writeFileSync(file, JSON.stringify({ ...config, genericResources }));
    process.kill(cluster.agentPid(node), 'SIGHUP');
    const format = '{{range .Description.Resources.GenericResources}}x{{end}}';
    await eventually(`resources of node ${node}`, 20_000, async () =>
      (await docker('node', 'inspect', `node-${node}`, '--format', format)).includes('x'),
    );
  }

  before(async () => {
    await cluster.up();
    await Promise.all([loadBusybox(cluster), loadBusybox(cluster, 2)]);
    await give(1, ['gpu=UUID1', 'gpu=UUID2']);
    await give(2, ['gpu=1', 'ssd=4']);
  });
  after(() => cluster.end());

  it('are listed for nodes', async () => {
    const format = '{{json .Description.Resources.GenericResources}}';
    expect(JSON.parse(await docker('node', 'inspect', 'node-1', '--format', format))).to.deep.equal([
      { NamedResourceSpec: { Kind: 'gpu', Value: 'UUID1' } },
      { NamedResourceSpec: { Kind: 'gpu', Value: 'UUID2' } },
    ]);
    const { stdout } = await cluster.tryDocker(['info', '--format', '{{json .GenericResources}}'], {
      node: 2,
    });
    expect(JSON.parse(stdout)).to.deep.equal([
      { DiscreteResourceSpec: { Kind: 'gpu', Value: 1 } },
      { DiscreteResourceSpec: { Kind: 'ssd', Value: 4 } },
    ]);
  });

  it('are assigned to as many tasks as there are resources, and each task is told its own', async () => {
    const create = ['service', 'create', '--detach', '--name', 'train', '--replicas', '4'];
    const print = ['sh', '-c', 'echo has=$DOCKER_RESOURCE_GPU; exec sleep 1000'];
    await docker(...create, '--generic-resource', 'gpu=1', busyboxImage, ...print);
    await cluster.allRunning('train', 3);
    const given = await eventually('what the tasks print', 20_000, async () => {
      const lines = (await docker('service', 'logs', '--raw', 'train')).split('\n').sort();
      return lines.length === 3 && lines;
    });
    expect(given).to.deep.equal(['has=1', 'has=UUID1', 'has=UUID2']);
    const waits = (await cluster.tasks('train')).find(({ Status }) => Status.State === 'pending');
    expect(waits?.Status.Err).to.equal('no suitable node (insufficient resources on 2 nodes)');
    await docker('service', 'scale', '--detach', 'train=2');
    await docker('service', 'update', '--detach', '--generic-resource-rm', 'gpu', 'train');
    await eventually('tasks without any', 60_000, async () =>
      (await docker('service', 'logs', '--raw', 'train')).split('\n').includes('has='),
    );
  });
});
