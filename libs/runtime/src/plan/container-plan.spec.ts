import { expect } from 'chai';
import type { ContainerConfig } from '../contract.js';
import { requestedSysctls } from './container-plan.js';

describe("a container's sysctls", () => {
  const plan = (name: string, ipc: 'private' | 'host'): unknown =>
    requestedSysctls({
      sysctls: { [name]: '1' },
      namespaces: { ipc },
      network: { mode: 'routed' },
    } as unknown as ContainerConfig);

  for (const name of ['kernel.shmmax', 'kernel/sem', 'fs.mqueue.msg_max'])
    it(`may include ${name}, except with --ipc host`, () => {
      expect(plan(name, 'private')).to.deep.equal([{ kind: 'sysctl', name, value: '1', optional: false }]);
      expect(() => plan(name, 'host')).to.throw("not allowed in the host's IPC namespace");
    });

  it('may include network settings with --ipc host, but no setting of the whole node', () => {
    expect(plan('net.core.somaxconn', 'host')).to.have.length(1);
    expect(() => plan('vm.swappiness', 'private')).to.throw('it would change the whole node');
  });
});
