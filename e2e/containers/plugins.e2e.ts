/**
 * Tests a plugin for volumes, logs, networks and IP addresses, used by the docker CLI and by services. The plugin
 * implements Docker's protocol with a directory and a bridge.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  createReadStream,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { expect } from 'chai';
import { busyboxImage, loadBusybox } from '../harness/busybox-image.js';
import { eventually, TestCluster } from '../harness/cluster.js';
import { makeFolderPlugin } from '../harness/folder-plugin.js';
import { TestRegistry } from '../harness/registry.js';

/** The request fields of all plugin methods. */
interface PluginRequest {
  Name: string;
  ID: string;
  File: string;
  Info: { ContainerName: string };
  EndpointID: string;
  NetworkID: string;
  IPv4Data: { Gateway: string }[];
  Address: string;
  Options: Record<string, string>;
}

/** Returns the host PID of the plugin with this ID. */
function programOf(id: string): number {
  const found = readdirSync('/proc').find((pid) => {
    try {
      return (
        readFileSync(`/proc/${pid}/cgroup`, 'utf8').includes(id) &&
        readlinkSync(`/proc/${pid}/exe`) === '/plugin'
      );
    } catch {
      return false;
    }
  });
  return Number(found ?? 0);
}

/** The directory in which Docker also looks for plugins. */
const sockets = '/run/docker/plugins';

describe('plugins', function () {
  this.timeout(120_000);
  const cluster = new TestCluster('e2e-plugins', 0);
  const docker = (...args: string[]): Promise<string> => cluster.docker(args);
  const driver = `folders-${process.pid}`;
  const registry = new TestRegistry('127.0.0.1', 15_077);
  const folder = mkdtempSync(join(tmpdir(), 'enxame-plugin-'));
  /** The mounted volumes, each with the ID of the caller that mounted it. */
  const mounted = new Set<string>();

  const bridge = `plug${process.pid % 100_000}`;
  let scope = 'local';
  let scopeQuestions = 0;
  /** The ID of the plugin's current network. */
  let made = '';
  /** Ports that the network plugin was told to publish. */
  let published = '';
  /** The addresses that are allocated. */
  const given = new Set<string>();
  const ip = (...args: string[]): object => {
    execFileSync('ip', args);
    return {};
  };

  /** The raw log entries, by container. */
  const logged: Record<string, string> = {};

  const methods: Record<string, (body: PluginRequest) => object> = {
    'Plugin.Activate': () => ({
      Implements: ['VolumeDriver', 'LogDriver', 'NetworkDriver', 'IpamDriver'],
    }),
    'NetworkDriver.GetCapabilities': () => {
      scopeQuestions++;
      return { Scope: scope };
    },
    'NetworkDriver.CreateNetwork': ({ NetworkID, IPv4Data }) => {
      made = NetworkID;
      ip('link', 'add', bridge, 'up', 'type', 'bridge');
      ip('addr', 'add', IPv4Data[0]?.Gateway ?? '', 'dev', bridge);
      return {};
    },
    'NetworkDriver.DeleteNetwork': () => {
      made = '';
      return ip('link', 'del', bridge);
    },
    'NetworkDriver.CreateEndpoint': () => ({ Interface: {} }),
    'NetworkDriver.Join': ({ EndpointID }) => {
      const end = EndpointID.slice(0, 9);
      ip('link', 'add', `pa${end}`, 'up', 'master', bridge, 'type', 'veth', 'peer', 'name', `pb${end}`);
      return { InterfaceName: { SrcName: `pb${end}`, DstPrefix: 'eth' }, Gateway: '10.66.0.1' };
    },
    'NetworkDriver.ProgramExternalConnectivity': ({ Options }) => {
      published = JSON.stringify(Options['com.docker.network.portmap']);
      return {};
    },
    'NetworkDriver.RevokeExternalConnectivity': () => {
      published = '';
      return {};
    },
    'NetworkDriver.Leave': () => ({}),
    'NetworkDriver.DeleteEndpoint': ({ EndpointID }) => {
      const device = `pa${EndpointID.slice(0, 9)}`;
      // The device may already be gone, because it is deleted with the container's network namespace.
      spawnSync('ip', ['link', 'del', device]);
      return {};
    },
    'IpamDriver.GetDefaultAddressSpaces': () => ({ LocalDefaultAddressSpace: 'here' }),
    'IpamDriver.RequestPool': () => ({ PoolID: 'pool', Pool: '10.66.0.0/24' }),
    'IpamDriver.RequestAddress': ({ Address, Options }) => {
      const isGateway = Options['RequestAddressType'] !== undefined;
      const address = Address || `10.66.0.${isGateway ? 1 : 100 + given.size}`;
      given.add(address);
      return { Address: `${address}/24` };
    },
    'IpamDriver.ReleaseAddress': ({ Address }) => {
      given.delete(Address);
      return {};
    },
    'IpamDriver.ReleasePool': () => ({}),
    // Open the pipe before responding, because data in a pipe is lost if no process has it open.
    'LogDriver.StartLogging': ({ File, Info }) => {
      createReadStream('', { fd: openSync(File, 'r') }).on('data', (entries) => {
        logged[Info.ContainerName] = (logged[Info.ContainerName] ?? '') + String(entries);
      });
      return {};
    },
    'LogDriver.StopLogging': () => ({}),
    'VolumeDriver.Capabilities': () => ({ Capabilities: { Scope: 'local' } }),
    'VolumeDriver.Create': ({ Name }) => {
      mkdirSync(join(folder, Name), { recursive: true });
      return {};
    },
    'VolumeDriver.Mount': ({ Name, ID }) => {
      mounted.add(`${Name} ${ID}`);
      return { Mountpoint: join(folder, Name) };
    },
    'VolumeDriver.Unmount': ({ Name, ID }) => {
      mounted.delete(`${Name} ${ID}`);
      return {};
    },
    'VolumeDriver.Get': ({ Name }) => ({
      Volume: { Name, Mountpoint: join(folder, Name), Status: { ok: 1 } },
    }),
    'VolumeDriver.List': () => ({ Volumes: readdirSync(folder).map((Name) => ({ Name })) }),
    'VolumeDriver.Remove': ({ Name }) => {
      rmSync(join(folder, Name), { recursive: true });
      return {};
    },
  };
  const server = createServer((request, response) => {
    void json(request).then((body) => {
      const answer = methods[request.url?.slice(1) ?? '']?.(body as PluginRequest);
      response.end(JSON.stringify(answer ?? { Err: `no ${request.url}` }));
    });
  });

  before(async () => {
    mkdirSync(sockets, { recursive: true });
    server.listen(join(sockets, `${driver}.sock`));
    await once(server, 'listening');
    await cluster.up();
    await loadBusybox(cluster);
  });
  after(async () => {
    await cluster.end();
    registry.stop();
    server.close();
    rmSync(folder, { recursive: true });
  });

  it('provide the files of volumes while containers use them', async () => {
    expect(await docker('volume', 'create', '-d', driver, '-o', 'any=thing', 'data')).to.equal('data');
    await docker('run', '--rm', '-v', 'data:/v', busyboxImage, 'sh', '-c', 'echo hello > /v/file');
    expect(readdirSync(join(folder, 'data'))).to.deep.equal(['file']);
    await eventually('the end of the mount', 10_000, async () => mounted.size === 0);
    writeFileSync(join(folder, 'data/file'), 'from outside');
    expect(await docker('run', '--rm', '-v', 'data:/v', busyboxImage, 'cat', '/v/file')).to.equal(
      'from outside',
    );
    const format = '{{.Driver}} {{.Mountpoint}} {{.Status.ok}}';
    expect(await docker('volume', 'inspect', 'data', '--format', format)).to.equal(
      `${driver} ${join(folder, 'data')} 1`,
    );
  });

  it('serve services', async () => {
    const mount = `type=volume,src=shop,dst=/v,volume-driver=${driver}`;
    const program = ['sh', '-c', 'echo sold > /v/book; exec sleep 1000'];
    const options = ['-d', '--name', 'shop', '--stop-grace-period', '100ms', '--mount', mount];
    await docker('service', 'create', ...options, busyboxImage, ...program);
    await cluster.allRunning('shop', 1);
    await eventually('the file', 10_000, async () => readdirSync(join(folder, 'shop')).includes('book'));
    expect([...mounted]).to.deep.equal(['shop enxame']);
    await docker('service', 'rm', 'shop');
    await eventually('the end of the mount', 30_000, async () => mounted.size === 0);
  });

  it('receive container logs, which docker logs also shows', async () => {
    const log = ['--log-driver', driver, '--log-opt', 'any=thing'];
    await docker('run', '--name', 'writer', ...log, busyboxImage, 'echo', 'to the plugin');
    await eventually('the line', 10_000, async () => logged['/writer']?.includes('to the plugin'));
    expect(await docker('logs', 'writer')).to.equal('to the plugin');
    await docker('rm', 'writer');
    const { stderr } = await cluster.tryDocker([
      'run',
      '--rm',
      '--log-driver',
      'absent',
      busyboxImage,
      'true',
    ]);
    expect(stderr).to.include("no log driver named 'absent' is registered");
  });

  it('create networks, and allocate addresses again for each run of a container', async () => {
    const create = ['network', 'create', '-d', driver, '--ipam-driver', driver, 'plugged'];
    await docker(...create);
    expect(scopeQuestions).to.equal(1);
    const shown = '{{.Driver}} {{.IPAM.Driver}} {{range .IPAM.Config}}{{.Subnet}}{{end}}';
    expect(await docker('network', 'inspect', 'plugged', '-f', shown)).to.equal(
      `${driver} ${driver} 10.66.0.0/24`,
    );
    const server = [busyboxImage, 'httpd', '-f', '-p', '80', '-h', '/srv'];
    const far = ['--name', 'far', '--network', 'plugged', '--ip', '10.66.0.9', '-p', '8066:80'];
    await docker('run', '-d', ...far, ...server);
    expect(published).to.include('"Port":80,').and.include('"HostPort":8066,');
    expect(await docker('port', 'far')).to.equal('80/tcp -> 0.0.0.0:8066');
    const ask = ['timeout', '10', 'wget', '-q', '-O', '-', 'http://far/of-the-image'];
    const guest = ['run', '--rm', '--network', 'plugged', busyboxImage];
    expect(await docker(...guest, ...ask)).to.equal('from the image');
    expect(await docker(...guest, 'ip', 'route')).to.match(/default via 10\.66\.0\.1 dev eth0/);
    await docker('restart', '-t', '0', 'far');
    expect(await docker(...guest, ...ask)).to.equal('from the image');
    expect([...given]).to.deep.equal(['10.66.0.1', '10.66.0.9']);
    await docker('rm', '-f', 'far');
    expect(published).to.equal('');
    await docker('run', '-d', '--name', 'late', busyboxImage, 'sleep', '1000');
    await docker('network', 'connect', 'plugged', 'late');
    expect(await docker('exec', 'late', 'ip', 'addr', 'show', 'eth1')).to.include('10.66.0.101/24');
    await docker('network', 'disconnect', 'plugged', 'late');
    await docker('rm', '-f', 'late');
    await docker('network', 'rm', 'plugged');
    expect([...given]).to.deep.equal([]);
    expect(execFileSync('ip', ['-br', 'link'], { encoding: 'utf8' })).to.not.include(bridge);
  });

  it('create cluster networks, which each node sets up locally', async () => {
    const range = ['--subnet', '10.67.0.0/24', '--gateway', '10.67.0.1', '--ip-range', '10.67.0.64/26'];
    await docker('network', 'create', '--config-only', ...range, 'here');
    scope = 'global';
    const id = await docker('network', 'create', '-d', driver, '--config-from', 'here', 'wide');
    const options = ['-d', '--name', 'wide', '--network', 'wide', '--stop-grace-period', '100ms'];
    await docker('service', 'create', ...options, busyboxImage, 'sleep', '1000');
    await cluster.allRunning('wide', 1);
    expect(made).to.equal(id);
    const task = await docker('ps', '-q', '--filter', 'name=wide');
    expect(await docker('exec', task, 'ip', 'addr')).to.match(
      /inet 10\.67\.0\.(6[4-9]|[7-9]\d|1[01]\d|12[0-7])\/24/,
    );
    await docker('service', 'rm', 'wide');
    await eventually("the end of the node's part", 30_000, async () => made === '');
    await docker('network', 'rm', 'wide', 'here');
    scope = 'local';
  });

  it('delete removed volumes, and are named in the error when they are missing', async () => {
    await eventually('both removed', 30_000, async () => {
      const { code } = await cluster.tryDocker(['volume', 'rm', '-f', 'data', 'shop']);
      return code === 0;
    });
    expect(readdirSync(folder)).to.deep.equal([]);
    const { stderr } = await cluster.tryDocker(['volume', 'create', '-d', 'absent', 'x']);
    expect(stderr).to.include('plugin "absent" not found');
  });

  it('run on the node itself, and can be created, pushed, and installed from a registry', async () => {
    await registry.start();
    const made = makeFolderPlugin();
    const remote = `${registry.name}/team/folders:1`;
    try {
      await docker('plugin', 'create', remote, made);
    } finally {
      rmSync(made, { recursive: true });
    }
    await docker('plugin', 'push', remote);
    await docker('plugin', 'rm', remote);
    const asked = await cluster.tryDocker(['plugin', 'install', remote], { input: 'n' });
    expect(asked.stdout).to.include('capabilities: [CAP_SYS_ADMIN]');
    const alias = ['--alias', 'own/folders', '--grant-all-permissions'];
    await docker('plugin', 'install', ...alias, remote, 'GREETING=good day');
    expect(await docker('plugin', 'ls', '--format', '{{.Name}} {{.Enabled}}')).to.equal(
      'own/folders:latest true',
    );
    expect(await docker('info', '-f', '{{.Plugins.Volume}}')).to.equal('[local own/folders:latest]');
    expect(await docker('ps', '-aq')).to.equal('');
    await docker('volume', 'create', '-d', 'own/folders', 'managed');
    const guest = ['run', '--rm', '-v', 'managed:/v', busyboxImage];
    expect(await docker(...guest, 'cat', '/v/greeting')).to.equal('good day');
    const program = ['sh', '-c', 'grep good /v/greeting && exec sleep 1000'];
    const sell = (name: string, driver: string): Promise<string> => {
      const mount = `type=volume,src=sold,dst=/v,volume-driver=${driver}`;
      const options = ['-d', '--name', name, '--mount', mount, '--stop-grace-period', '100ms'];
      return docker('service', 'create', ...options, busyboxImage, ...program);
    };
    await sell('lost', 'own/absent');
    await eventually('the reason', 30_000, async () =>
      (await docker('service', 'ps', '--no-trunc', 'lost')).includes('missing plugin on 1 node'),
    );
    await docker('service', 'rm', 'lost');
    await sell('sold', 'own/folders');
    await cluster.allRunning('sold', 1);
    await docker('service', 'rm', 'sold');
  });

  it('restart when they or the agent die, and need --force to be disabled while in use', async () => {
    const read = ['run', '--rm', '-v', 'managed:/v', busyboxImage, 'cat', '/v/greeting'];
    const id = await docker('plugin', 'inspect', 'own/folders', '-f', '{{.Id}}');
    const ran = programOf(id);
    const agent = cluster.agentPid(1);
    process.kill(agent, 'SIGKILL');
    process.kill(ran, 'SIGKILL');
    await eventually('the next of both', 30_000, async () => cluster.agentPid(1) !== agent && programOf(id));
    expect(programOf(id)).to.not.equal(ran);
    expect(await eventually('a volume', 30_000, () => docker(...read))).to.equal('good day');
    const refused = async (...args: string[]): Promise<string> =>
      (await cluster.tryDocker(['plugin', ...args, 'own/folders'])).stderr;
    expect(await refused('disable')).to.include('plugin own/folders:latest is in use');
    await docker('plugin', 'disable', '-f', 'own/folders');
    expect((await cluster.tryDocker(read)).stderr).to.include('found but disabled');
    await docker('plugin', 'enable', 'own/folders');
    expect(await docker(...read)).to.equal('good day');
    await eventually('both volumes removed', 30_000, () => docker('volume', 'rm', '-f', 'managed', 'sold'));
    expect(await refused('rm')).to.include('is enabled');
    await docker('plugin', 'rm', '-f', 'own/folders');
    expect(await docker('plugin', 'ls', '-q')).to.equal('');
  });

  it('are installed by services, changed with them, and removed', async () => {
    const specOf = (greeting: string): object => ({
      Name: 'stores',
      TaskTemplate: {
        Runtime: 'plugin',
        PluginSpec: {
          name: 'of-all/folders',
          remote: `${registry.name}/team/folders:1`,
          privileges: [{ name: 'capabilities', value: ['CAP_SYS_ADMIN'] }],
          env: [`GREETING=${greeting}`],
        },
      },
    });
    const shown = (): Promise<string> => docker('plugin', 'ls', '--format', '{{.Name}} {{.Enabled}}');
    const greets = (greeting: string): Promise<unknown> =>
      eventually(`the plugin with "${greeting}"`, 30_000, async () => {
        if ((await shown()) !== 'of-all/folders:latest true') return false;
        return (await docker('plugin', 'inspect', 'of-all/folders', '-f', '{{.Settings.Env}}')).includes(
          greeting,
        );
      });
    expect((await cluster.ask(1, 'POST', '/services/create', { body: specOf('one') })).status).to.equal(201);
    await greets('one');
    const { body } = await cluster.ask<{ Version: { Index: number } }>(1, 'GET', '/services/stores');
    const update = `/services/stores/update?version=${body.Version.Index}`;
    expect((await cluster.ask(1, 'POST', update, { body: specOf('two') })).status).to.equal(200);
    await greets('two');
    await docker('service', 'rm', 'stores');
    await eventually('the end of the plugin', 30_000, async () => (await shown()) === '');
  });
});
