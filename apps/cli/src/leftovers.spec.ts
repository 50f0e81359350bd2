import { expect } from 'chai';
import { isOwnProgram } from './leftovers.js';

describe("a node's leftover processes", () => {
  it("include Enxame's programs, but not a user's program that has the node's files as arguments", () => {
    const own = [
      ['enxame-launcher /run/enxame/node/launcher.sock'],
      ['/my clone/build/enxame-ports', '/run/enxame/node/ports.sock'],
      ['/usr/lib/enxame/bin/haproxy', '-W', '-f', '/run/enxame/node/gateway/haproxy.cfg'],
      [
        'node',
        '--max-old-space-size=4096',
        '/dist/programs/manager.js',
        '--config',
        '/var/lib/enxame/manager.json',
      ],
    ];
    const others = [
      ['less', '/run/enxame/node/gateway/haproxy.cfg'],
      ['tar', '-cf', '/root/enxame-copy', '/var/lib/enxame/'],
      ['sh', '-c', 'node /dist/programs/agent.js --config /var/lib/enxame/a.json; ip netns del enxame-a'],
    ];
    expect([...own, ...others].filter(isOwnProgram)).to.deep.equal(own);
  });
});
