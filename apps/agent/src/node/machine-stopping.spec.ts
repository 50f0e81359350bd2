import { expect } from 'chai';
import { machineStopOf } from './machine-stopping.js';

describe('the jobs of systemd', () => {
  const stop = '412 enxame.service       stop  running\n';
  const shutdown = '377 shutdown.target      start waiting\n';
  const cases = [
    ['no answer', '', undefined],
    ['a restart of the service', '98 enxame.service restart running\n', undefined],
    [
      'a restart during the boot',
      `${stop}1 multi-user.target start waiting\n7 shutdown.target stop waiting\n`,
      undefined,
    ],
    ['a poweroff', `${stop}${shutdown}370 poweroff.target start waiting\n`, 'poweroff'],
    ['a reboot', `${stop}${shutdown}370 reboot.target start waiting\n`, 'reboot'],
    ['a kexec', `370 kexec.target start waiting\n${stop}${shutdown}`, 'reboot'],
  ] as const;
  for (const [name, jobs, expected] of cases)
    it(`indicate ${name}`, () => expect(machineStopOf(jobs)).to.equal(expected));
});
