/** A machine that announces its reboot causes no alert, and one that loses its power causes exactly one. */
import { expect } from 'chai';
import { setTimeout as sleep } from 'node:timers/promises';
import { HttpReceiver } from '../harness/alert-receivers.js';
import { busyboxArchive, busyboxImage } from '../harness/busybox-image.js';
import { eventually } from '../harness/cluster.js';
import { MachineCluster } from '../machines/cluster.js';
import { clientAddress } from '../machines/network-segment.js';

describe('alerts about a machine', function () {
  this.timeout(400_000);
  const cluster = MachineCluster.ofThisRun('reboot');
  /** The `--after` delay, plus two intervals of the problem check. */
  const alertDueMs = 40_000;
  let receiver: HttpReceiver;
  const sh = (script: string): Promise<string> => cluster.machine(1).sh(script);
  const until = (script: string): Promise<string> => cluster.machine(1).until(script, 120_000);
  const allRunning = (): Promise<string> => until('test "$(docker service ls | grep -c 1/1)" = 2');
  /** The machines share the host's disk, which may be a problem of its own. */
  const notices = () => receiver.notices().filter(({ key }) => !key.startsWith('disk'));

  before(async () => {
    await cluster.boot(2);
    await cluster.form();
    await cluster.load(await busyboxArchive());
    receiver = await HttpReceiver.start(clientAddress, cluster.segment.client);
    await sh('docker node demote machine-2');
    await until('docker node inspect machine-2 -f "{{.ManagerStatus}}" | grep nil');
    for (const name of ['db', 'cache'])
      await sh(
        `docker service create -d --no-resolve-image --name ${name} --stop-grace-period 1ms --constraint node.hostname==machine-2 ${busyboxImage} sleep 1000`,
      );
    await allRunning();
    await sh(`echo ${receiver.url} | enxame alert add ops --webhook - --after 20s`);
  });
  after(async () => {
    await receiver?.close();
    await cluster.end();
  });

  it('sends nothing for a planned reboot', async () => {
    const machine = cluster.machine(2);
    await machine.trySh('systemctl reboot');
    await until('docker node ls | grep Down');
    await sleep(alertDueMs);
    await machine.pullPlug();
    await machine.boot();
    await allRunning();
    expect(notices()).to.deep.equal([]);
    expect(await sh('enxame events')).to.match(/Node machine-2 is rebooting\.[^]*Node machine-2 is back\./);
  });

  it('sends one alert for a dead node with its services', async () => {
    await cluster.machine(2).pullPlug();
    await eventually('an alert', 120_000, () => notices().length > 0);
    await sleep(15_000);
    expect(notices().map(({ key }) => key)).to.deep.equal(['node/node/machine-2']);
    expect(notices()[0]!.details.join()).to.match(/Affected services: (db, cache|cache, db)/);
  });
});
