import { expect } from 'chai';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import type { ContainerInterface } from '#libs/model';
import type { ContainerConfig } from '../contract.js';
import { NetworkPlugins } from './network-plugins.js';

const place = { networkId: 'n1', endpointId: 'e1' };
const link = {
  name: 'eth0',
  hostName: 'x',
  address: '10.6.0.5',
  subnet: '10.6.0.0/24',
  gateway: '',
  defaultRoute: true,
  mtu: 0,
  plugin: { driver: 'wire', ...place, pool: { driver: 'wire', id: 'p1' } },
  parent: { device: '', kind: 'moved', nameserver: '169.254.1.1' },
} as ContainerInterface;
const config = { id: 'c'.repeat(64), network: { interfaces: [link] } } as unknown as ContainerConfig;

describe('network plugins', () => {
  const folder = mkdtempSync('/tmp/enxame-plugins-');
  let server: Server;
  let asked: string[] = [];
  let unknown = '';
  const bodies = new Map<string, unknown>();
  const answers: Record<string, object | null> = {
    'NetworkDriver.Leave': null,
    'Plugin.Activate': { Implements: ['NetworkDriver', 'IpamDriver'] },
    'IpamDriver.RequestAddress': { Address: '10.6.0.77/24' },
    'NetworkDriver.CreateEndpoint': { Interface: { MacAddress: '02:00:00:00:00:01' } },
    'NetworkDriver.Join': {
      InterfaceName: { SrcName: 'wire0', DstPrefix: 'eth' },
      Gateway: '10.6.0.1',
      StaticRoutes: [
        { Destination: '10.8.0.0/16', RouteType: 0, NextHop: '10.6.0.2' },
        { Destination: '10.9.0.0/16', RouteType: 1 },
      ],
    },
  };
  const plugins = new NetworkPlugins({ sockets: [folder], addresses: [] });

  before(async () => {
    server = createServer((request, response) => {
      void json(request).then((body) => {
        const method = request.url?.slice(1) ?? '';
        bodies.set(method, body);
        if (method !== 'Plugin.Activate') asked.push(method);
        if (method === unknown) response.writeHead(404).end('404 page not found');
        else response.end(JSON.stringify(method in answers ? answers[method] : {}));
      });
    }).listen(join(folder, 'wire.sock'));
    await once(server, 'listening');
  });
  after(() => {
    server.close();
    rmSync(folder, { recursive: true });
  });
  beforeEach(() => {
    asked = [];
  });

  it('provide a device, an address and routes for a run, and release them afterwards', async () => {
    const [joined] = await plugins.join(config);
    expect(joined).to.deep.include({
      address: '10.6.0.77',
      gateway: '10.6.0.1',
      macAddress: '02:00:00:00:00:01',
      routes: [{ destination: '10.8.0.0/16', gateway: '10.6.0.2' }, { destination: '10.9.0.0/16' }],
      parent: { device: 'wire0', kind: 'moved', nameserver: '169.254.1.1' },
    });
    await plugins.leave([joined!], () => undefined);
    expect(asked).to.deep.equal([
      'IpamDriver.RequestAddress',
      'NetworkDriver.CreateEndpoint',
      'NetworkDriver.Join',
      'NetworkDriver.Leave',
      'NetworkDriver.DeleteEndpoint',
      'IpamDriver.ReleaseAddress',
    ]);
  });

  it('publish ports themselves if the container is on none of the node’s networks', async () => {
    const ports = [{ protocol: 'udp', containerPort: 53, hostPort: 5353 }];
    const publishing = { ...config, network: { ...config.network, ports } } as ContainerConfig;
    const joined = await plugins.join(publishing);
    const portmap = { Proto: 17, IP: '', Port: 53, HostIP: '', HostPort: 5353, HostPortEnd: 5353 };
    expect(bodies.get('NetworkDriver.ProgramExternalConnectivity')).to.deep.equal({
      NetworkID: 'n1',
      EndpointID: 'e1',
      Options: {
        'com.docker.network.endpoint.exposedports': [{ Proto: 17, Port: 53 }],
        'com.docker.network.portmap': [portmap],
      },
    });
    asked = [];
    await plugins.leave(joined, () => undefined);
    expect(asked[0]).to.equal('NetworkDriver.RevokeExternalConnectivity');
    unknown = 'NetworkDriver.ProgramExternalConnectivity';
    expect(await plugins.join(publishing)).to.have.lengthOf(1);
    // The next run publishes no ports, and must not keep the flag from this one.
    const again = { ...config, network: { ...config.network, interfaces: joined } } as ContainerConfig;
    expect((await plugins.join(again))[0]?.plugin).to.not.have.property('publishes');
  });

  it('release everything if one of them fails', async () => {
    const { 'NetworkDriver.Join': before } = answers;
    answers['NetworkDriver.Join'] = { Err: 'no room' };
    const words = await plugins.join(config).catch((error: Error) => error.message);
    answers['NetworkDriver.Join'] = before!;
    expect(words).to.equal('NetworkDriver.Join: no room');
    expect(asked.slice(-3)).to.deep.equal([
      'NetworkDriver.Leave',
      'NetworkDriver.DeleteEndpoint',
      'IpamDriver.ReleaseAddress',
    ]);
  });

  it('report their scope, or fail if they do not exist', async () => {
    expect(await plugins.scopeOf('wire')).to.equal('local');
    answers['NetworkDriver.GetCapabilities'] = { Scope: 'global' };
    expect(await plugins.scopeOf('wire')).to.equal('global');
    const words = await plugins.scopeOf('absent').catch((error: Error) => error.message);
    expect(words).to.include('could not find plugin absent');
  });
});
