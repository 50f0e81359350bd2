/** Details of the Engine API: what 1.51 and 1.52 add while earlier versions keep their answers, and defaults for containers. */
import { readFileSync, writeFileSync } from 'node:fs';
import { expect } from 'chai';
import { busyboxImage, loadBusybox } from '../harness/busybox-image.js';
import { eventually, run, TestCluster } from '../harness/cluster.js';

type Json = Record<string, unknown>;

describe('details of the Engine API', function () {
  this.timeout(120_000);
  const cluster = new TestCluster('e2e-api', 0);
  const docker = (...args: string[]): Promise<string> => cluster.docker(args);
  const get = async <Body = Json>(path: string): Promise<Body> => (await cluster.api<Body>('GET', path)).body;
  const sleeper = { Image: busyboxImage, Cmd: ['sleep', '1000'] };

  before(async () => {
    await cluster.up();
    await loadBusybox(cluster);
    await docker('network', 'create', '--internal', '--subnet', '10.182.0.0/24', 'back');
    const body = {
      ...sleeper,
      HostConfig: { Annotations: { team: 'shop' } },
      NetworkingConfig: { EndpointsConfig: { back: {} } },
    };
    await cluster.api('POST', '/containers/create?name=one', body);
    await docker('start', 'one');
  });
  after(() => cluster.end());

  it('puts a container without NetworkMode on the networks that it names, and on no other', async () => {
    expect(await docker('exec', 'one', 'ip', 'route'))
      .to.include('10.182.0.0/24')
      .and.not.include('default');
  });

  it('runs an exec once, answers later starts with 200 and the reason, and refuses unknown users', async () => {
    const create = (more: Json): Promise<{ status: number; body: { Id: string; message: string } }> =>
      cluster.api('POST', '/containers/one/exec', { Cmd: ['echo', 'ran'], AttachStdout: true, ...more });
    const url = `http://docker/exec/${(await create({})).body.Id}/start`;
    const options = ['-s', '-w', '%{http_code}', '--unix-socket', cluster.socket, '--json', '{"Tty":true}'];
    const start = async (): Promise<string> => (await run('curl', [...options, url])).stdout;
    const [second, first] = (await Promise.all([start(), start()])).sort();
    expect(first).to.match(/^ran\s+200$/);
    expect(second).to.match(/^exec command \w+ (is already running|has already run)\s+200$/);
    for (const User of ['nobody-here', '0:no-group']) {
      const { status, body } = await create({ User });
      expect([status, body.message.slice(0, 14)]).to.deep.equal([400, 'unable to find']);
    }
  });

  it("counts an image's containers from 1.51 on", async () => {
    const counts = ['1.50', '1.51'].map(
      async (version) => (await get<Json[]>(`/v${version}/images/json`))[0]?.['Containers'],
    );
    expect(await Promise.all(counts)).to.deep.equal([-1, 1]);
  });

  it('lists annotations, and health from 1.52 on', async () => {
    const [older] = await get<Json[]>('/v1.51/containers/json');
    expect(older).to.have.nested.property('HostConfig.Annotations.team', 'shop');
    expect(older).to.not.have.property('Health');
    expect((await get<Json[]>('/v1.52/containers/json'))[0]).to.have.nested.property('Health.Status', 'none');
  });

  it('has totals of disk and address usage from 1.52 on', async () => {
    expect(await get('/v1.51/system/df')).to.not.have.property('ImageUsage');
    expect(await get('/v1.52/system/df')).to.nested.include({
      'ImageUsage.ActiveCount': 1,
      'Images.length': 1,
    });
    expect(await get('/v1.52/system/df?verbose=1'))
      .to.nested.include({ 'ContainerUsage.Items.length': 1 })
      .and.not.have.property('Images');
    expect(await get('/v1.51/networks/back')).to.not.have.property('Status');
    expect((await get('/v1.52/networks/back'))['Status']).to.deep.equal({
      IPAM: { Subnets: { '10.182.0.0/24': { IPsInUse: 4, DynamicIPsAvailable: 252 } } },
    });
  });

  it('sends events as a JSON sequence on request', async () => {
    const events = async (version: string): Promise<string> => {
      const url = `http://docker/v${version}/events?since=0&until=${Math.ceil(Date.now() / 1000)}`;
      return (
        await run('curl', ['-s', '--unix-socket', cluster.socket, '-H', 'Accept: application/json-seq', url])
      ).stdout;
    };
    expect((await Promise.all(['1.51', '1.52'].map(events))).map((text) => text[0])).to.deep.equal([
      '{',
      '\x1e',
    ]);
  });

  it("gives tasks their service's swap limit and the cluster's default log driver", async () => {
    const setDefault = async (LogDriver: Json): Promise<number> => {
      const { Version, Spec } = await get<{ Version: { Index: number }; Spec: Json }>('/swarm');
      const path = `/swarm/update?version=${Version.Index}`;
      return (await cluster.api('POST', path, { ...Spec, TaskDefaults: { LogDriver } })).status;
    };
    expect(await setDefault({ Name: 'local', Options: { size: '1m' } })).to.equal(400);
    expect(await setDefault({ Name: 'local', Options: { 'max-size': '1m', tag: 'a' } })).to.equal(200);
    const create = async (Name: string, more: Json): Promise<number> => {
      const ContainerSpec = { Image: busyboxImage, Command: sleeper.Cmd, StopGracePeriod: 0 };
      return (
        await cluster.api('POST', '/v1.52/services/create', {
          Name,
          TaskTemplate: { ContainerSpec, ...more },
        })
      ).status;
    };
    const shown = async (name: string): Promise<string> => {
      const [task] = await cluster.allRunning(name, 1, 60_000);
      return docker(
        'inspect',
        '-f',
        '{{.HostConfig.LogConfig.Type}} {{json .HostConfig.MemorySwap}}',
        task!.Status.ContainerStatus!.ContainerID,
      );
    };
    expect(await create('unlimited', { Resources: { SwapBytes: 1 } })).to.equal(400);
    await create('swaps', { Resources: { Limits: { MemoryBytes: 64e6 }, SwapBytes: 32e6 } });
    await create('own', { LogDriver: { Name: 'json-file' } });
    expect([await shown('swaps'), await shown('own')]).to.deep.equal(['local 96000000', 'json-file 0']);
    await docker('service', 'rm', 'swaps', 'own');
  });

  it('has no default network with "bridge": "none"', async () => {
    const file = `${cluster.stateDir}/node-1/config.json`;
    const config = JSON.parse(readFileSync(file, 'utf8')) as { network: object };
    writeFileSync(
      file,
      JSON.stringify({ ...config, network: { ...config.network, own: { hasNoBridge: true } } }),
    );
    process.kill(cluster.agentPid(1), 'SIGKILL');
    await eventually('the node without bridge', 60_000, async () => {
      const names = (await docker('network', 'ls', '--format', '{{.Name}}')).split('\n');
      return names.includes('back') && !names.includes('bridge');
    });
    const links = ['ls', '/sys/class/net'];
    expect(await docker('run', '--rm', '-p', '80', busyboxImage, ...links)).to.not.include('eth0');
    expect(await docker('run', '--rm', '--network', 'back', busyboxImage, ...links)).to.include('eth0');
    expect((await cluster.tryDocker(['network', 'connect', 'bridge', 'one'])).stderr).to.include(
      'network bridge not found',
    );
  });
});
