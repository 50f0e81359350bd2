import type { NodeId } from '#libs/model';
import type { PeerLink } from '#libs/network';
import { expect } from 'chai';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { LinkCheck, type LinkCheckOptions } from './link-check.js';

const link = (number: number): PeerLink => ({
  nodeId: `n${number}` as NodeId,
  hostname: `m${number}`,
  address: '127.0.0.1',
  overlayAddress: '127.0.0.1',
  overlayPort: 4789,
  mark: number,
  packetBytes: 1450,
});

describe('LinkCheck', () => {
  const options: LinkCheckOptions = {
    links: () => [link(2), link(3)],
    managers: () => [{ nodeId: 'n2', address: '127.0.0.1:2377' }],
    enginePort: 2378,
    portsPath: '/no/such/program',
    settleMs: 0,
  };

  it('reports which ports of which nodes do not answer, and warns about them', async () => {
    const asked: string[] = [];
    const check = new LinkCheck({
      ...options,
      trials: {
        port: async (host, port) => {
          asked.push(`${host}:${port}`);
          return port === 2377 ? 'silent' : 'open';
        },
        overlay: async ({ nodeId }) => (nodeId === 'n3' ? 'narrow' : { untested: 'no route' }),
      },
      fraction: () => 0,
    });
    expect([await check.look(false), check.warnings()]).to.deep.equal([undefined, []]);
    const report = await check.look(true);
    expect(report).to.deep.equal({
      tried: 2,
      faults: [
        { to: 'n2', hostname: 'm2', port: '2377/tcp', how: 'silent' },
        { to: 'n3', hostname: 'm3', port: '4789/udp', how: 'narrow', packetBytes: 1450 },
      ],
      untested: [{ to: 'n2', hostname: 'm2', reason: 'no route' }],
    });
    expect(asked.sort()).to.deep.equal(['127.0.0.1:2377', '127.0.0.1:2378', '127.0.0.1:2378']);
    expect(await check.look(false)).to.equal(report);
    expect(check.warnings()).to.deep.equal([
      'WARNING: m2 does not answer this node at 2377/tcp; see "enxame check"',
      'WARNING: packets of 1450 bytes do not reach m3 through the overlay; see "enxame check"',
    ]);
  });

  it('reads the connection table only if a link is closed or was not tested', async () => {
    const answers = [];
    for (const [how, length] of [
      ['open', 2],
      ['silent', 2],
      ['open', 33],
    ] as const) {
      const check = new LinkCheck({
        ...options,
        links: () => Array.from({ length }, (_, number) => link(number)),
        trials: { port: async () => 'open', overlay: async () => how },
        heard: async () => ['n1' as NodeId],
      });
      await check.look(true);
      answers.push(await check.heard());
    }
    expect(answers).to.deep.equal([[], ['n1'], ['n1']]);
  });

  it("reports only the encrypted link's port if the other ports are tunnelled through it", async () => {
    const check = new LinkCheck({
      ...options,
      links: () => [{ ...link(2), isLinked: true, overlayPort: 2378 }],
      trials: { port: async () => 'silent', overlay: async () => 'silent' },
    });
    const faults = (await check.look(true))?.faults.map(({ port }) => port);
    expect(faults).to.deep.equal(['2378/udp']);
  });

  it('does not answer a request with a check that began before it', async () => {
    const answers: ((how: 'open' | 'silent') => void)[] = [];
    const check = new LinkCheck({
      ...options,
      links: () => [link(3)],
      trials: { port: async () => 'open', overlay: () => new Promise((resolve) => answers.push(resolve)) },
    });
    const tried = async (count: number) => {
      while (answers.length < count) await new Promise((resolve) => setImmediate(resolve));
    };
    const before = check.look(true);
    await tried(1);
    const after = [check.look(true), check.look(true)];
    answers[0]?.('open');
    expect((await before)?.faults).to.deep.equal([]);
    await tried(2);
    answers[1]?.('silent');
    for (const report of await Promise.all(after)) expect(report?.faults[0]).to.include({ how: 'silent' });
    expect(answers).to.have.length(2);
  });

  it('finds a link that loses large packets, and says if it cannot send any', async () => {
    const program = fileURLToPath(
      new URL('../../../../../libs/network/native/build/enxame-ports', import.meta.url),
    );
    const directory = mkdtempSync(join(tmpdir(), 'enxame-links-'));
    const overlayOf = async (setUp: string): Promise<string[]> => {
      const portsPath = join(directory, 'ports');
      const script = `#!/bin/sh\nexec unshare --net sh -c '${setUp}; exec "$@"' - ${program} "$@"\n`;
      writeFileSync(portsPath, script, { mode: 0o755 });
      const report = await new LinkCheck({
        ...options,
        links: () => [link(3)],
        enginePort: 0,
        portsPath,
      }).look(true);
      return [
        ...report!.faults.filter(({ port }) => port === '4789/udp').map(({ how }) => how),
        ...report!.untested!.map(({ reason }) => reason),
      ];
    };
    try {
      expect([
        await overlayOf('ip link set lo up mtu 1450'),
        await overlayOf('ip link set lo up mtu 1449'),
        await overlayOf('ip link set lo up; echo 1 > /proc/sys/net/ipv4/icmp_echo_ignore_all'),
        await overlayOf('true'),
      ]).to.deep.equal([[], ['narrow'], ['silent'], ['cannot find a route: Network is unreachable']]);
    } finally {
      rmSync(directory, { recursive: true });
    }
  }).timeout(30_000);

  it('distinguishes an open port from a closed one', async () => {
    const server = createServer((connection) => connection.on('error', () => undefined)).listen(
      0,
      '127.0.0.1',
    );
    await new Promise((resolve) => server.once('listening', resolve));
    const { port: enginePort } = server.address() as AddressInfo;
    const look = () => new LinkCheck({ ...options, links: () => [link(3)], enginePort }).look(true);
    const ports = async () => (await look())?.faults.filter(({ port }) => port === `${enginePort}/tcp`);
    expect(await ports()).to.deep.equal([]);
    await new Promise((resolve) => server.close(resolve));
    expect(await ports()).to.deep.equal([
      { to: 'n3', hostname: 'm3', port: `${enginePort}/tcp`, how: 'refused' },
    ]);
  });
});
