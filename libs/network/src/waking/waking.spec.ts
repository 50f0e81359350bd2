import { expect } from 'chai';
import fc from 'fast-check';
import { readFirstPacket } from './first-packet.js';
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
