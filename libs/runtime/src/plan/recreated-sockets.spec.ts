import { expect } from 'chai';
import type { ContainerConfig, ContainerMount } from '../contract.js';
import { linkedSocket, planLinkedSocket } from './recreated-sockets.js';

describe('sockets that their server recreates', () => {
  const place = { type: 'bind', readOnly: false, recursive: true } as const;
  const socket = {
    ...place,
    source: '/run/node/api/docker.sock',
    target: '/var/run/docker.sock',
    isRemade: true,
  };
  const isLinked = (others: ContainerMount[], config: Partial<ContainerConfig> = {}): boolean =>
    linkedSocket(socket, { ...config, mounts: [...others, socket] } as ContainerConfig) !== undefined;

  it('become symlinks into their bound directory', () => {
    expect(planLinkedSocket(socket)).to.deep.equal([
      {
        kind: 'bind',
        source: '/run/node/api',
        target: '/run/engine',
        recursive: false,
        flags: ['read-only'],
        propagation: 'private',
      },
      { kind: 'symlink', path: '/var/run/docker.sock', target: '/run/engine/docker.sock' },
    ]);
  });

  const table: [what: string, others: ContainerMount[], config: Partial<ContainerConfig>, linked: boolean][] =
    [
      ['alone', [], {}, true],
      ['beside another mount', [{ ...place, source: '/a', target: '/var/run/docker' }], {}, true],
      ['in a tmpfs', [{ type: 'tmpfs', target: '/var/run', readOnly: false }], {}, true],
      ["in a folder of the node's", [{ ...place, source: '/run', target: '/var/run/' }], {}, false],
      ['with another runtime', [], { runtime: 'runc' }, false],
    ];
  for (const [what, others, config, linked] of table) {
    it(`${what}: ${linked ? 'a link' : 'the file itself'}`, () =>
      expect(isLinked(others, config)).to.equal(linked));
  }
});
