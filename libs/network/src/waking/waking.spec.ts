import { expect } from 'chai';
import fc from 'fast-check';
import { readFirstPacket } from './first-packet.js';
import { listsOpenPort } from './open-ports.js';
import { Sleepers } from './sleepers.js';
import { UseSampler } from './use-sampler.js';

describe('a held packet', () => {
  it('changes only in its checksum, whatever a container sent', () => {
    let resendable = 0;
    const property = fc.property(
      fc.uint8Array({ maxLength: 90, size: 'max' }),
      fc.constantFrom(0x45, 0x4f, 0x60, 0),
      fc.constantFrom(6, 17, 1),
      (random, first, protocol) => {
        const bytes = Buffer.from(random);
        Buffer.of(first, 0, 0, bytes.length, 0, bytes.length - 40, protocol, 0, 0, protocol).copy(bytes);
        const packet = readFirstPacket(bytes)?.resendable;
        if (packet === undefined) return;
        resendable++;
        expect(packet.filter((byte, at) => byte !== bytes[at]).length).to.be.at.most(2);
        expect(readFirstPacket(bytes.subarray(0, -1))?.resendable).to.equal(undefined);
      },
    );
    fc.assert(property, { seed: 1, numRuns: 1_000 });
    expect(resendable).to.be.above(100);
  });
});

describe('the open ports of a container', () => {
  for (const [name, local, state, expected] of [
    ['a TCP server', '00000000:1F90', '0A', true],
    ['a TCP server on a high IPv6 port', `${'0'.repeat(32)}:C383`, '0A', true],
    ['a UDP server', '00000000:1FBD', '07', true],
    ['the resolver on 127.0.0.11', '0B00007F:0035', '0A', false],
    ['a server on ::1', `${'0'.repeat(24)}01000000:1F90`, '0A', false],
    ['a server on ::ffff:127.0.0.1', `${'0'.repeat(16)}FFFF00000100007F:1F90`, '0A', false],
    ['a TCP client', '0501000A:9C40', '01', false],
    ['a UDP client', '00000000:9C40', '07', false],
  ] as const) {
    it(`${expected ? 'include' : 'leave out'} ${name}`, () => {
      expect(
        listsOpenPort(`  sl  local_address rem_address   st\n   0: ${local} 00000000:0000 ${state} 0:0\n`),
      ).to.equal(expected);
    });
  }
});

describe('a service that may sleep', () => {
  const task = (nodeId: string, address: string) => ({ nodeId, networks: [{ networkId: 'net', address }] });
  const sleepers = new Sleepers({
    self: 'a',
    peers: [{ address: '10.0.9.2' }],
    networks: [{ id: 'net', subnet: '10.0.0.0/16', blocks: {} }],
    balance: [
      {
        id: 'api',
        sleepsAfterMs: 60_000,
        endpoint: { virtualIps: [] },
        endpoints: [task('a', '10.0.1.5'), task('b', '10.0.2.5')],
      },
    ],
  } as never);
  const cases = [
    ['an open connection in every sample', '10.0.2.9', 'ESTABLISHED', [1, 1]],
    ['a closed connection once', '10.0.2.9', 'TIME_WAIT', [1, 0]],
    ["nothing for this node's gateway", '169.254.1.254', 'ESTABLISHED', [0, 0]],
    ["nothing for another node's gateway", '10.0.9.2', 'ESTABLISHED', [0, 0]],
    ['nothing for its own replica', '10.0.2.5', 'ESTABLISHED', [0, 0]],
  ] as const;
  for (const [name, client, state, expected] of cases) {
    it(`counts ${name}`, async () => {
      const line = `ipv4 2 tcp 6 100 ${state} src=${client} dst=10.0.0.2 sport=40000 dport=80 src=10.0.1.5 dst=${client} sport=80 dport=40000`;
      const sampler = new UseSampler({ linesWith: async () => line });
      const samples = [await sampler.sample(sleepers, 0), await sampler.sample(sleepers, 5_000)];
      expect(samples.map(({ size }) => size)).to.deep.equal(expected);
    });
  }
});
