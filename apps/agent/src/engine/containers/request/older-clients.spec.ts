import { expect } from 'chai';
import { fromOlderClient } from './older-clients.js';

describe('the body of a create from older clients', () => {
  const table: [what: string, minor: number, body: object | null, meant: object | null][] = [
    ['a new one is taken as it is', 50, { Image: 'a', HostConfig: {} }, { Image: 'a', HostConfig: {} }],
    [
      'without a HostConfig, what belongs there stands beside the rest',
      50,
      { Image: 'a', Memory: 8, Binds: ['/a:/b'], Tty: true },
      { Image: 'a', Memory: 8, Binds: ['/a:/b'], Tty: true, HostConfig: { Memory: 8, Binds: ['/a:/b'] } },
    ],
    [
      'a limit beside the HostConfig counts where that has none',
      50,
      { Memory: 8, CpuShares: 2, Binds: ['/a:/b'], HostConfig: { Memory: 9 } },
      { Memory: 8, CpuShares: 2, Binds: ['/a:/b'], HostConfig: { Memory: 9, CpuShares: 2 } },
    ],
    [
      'memory is shared before 1.40',
      39,
      { Image: 'a' },
      { Image: 'a', HostConfig: { IpcMode: 'shareable' } },
    ],
    [
      'unless the client says otherwise',
      39,
      { HostConfig: { IpcMode: 'private' } },
      { HostConfig: { IpcMode: 'private' } },
    ],
    ['nothing stays nothing', 39, null, null],
  ];
  for (const [what, minor, body, meant] of table) {
    it(what, () => expect(fromOlderClient(body, [1, minor])).to.deep.equal(meant));
  }

  it('may name only one network before API 1.44', () => {
    const body = { NetworkingConfig: { EndpointsConfig: { a: {}, b: {} } } };
    expect(() => fromOlderClient(body, [1, 43])).to.throw('multiple network endpoints: a, b');
    expect(fromOlderClient(body, [1, 44])).to.equal(body);
  });
});
