/** Local clusters and `enxame sweep` on a machine whose own node serves traffic. */
import { expect } from 'chai';
import { MachineCluster } from '../machines/cluster.js';

describe('a machine with a node of its own', function () {
  this.timeout(600_000);
  const cluster = MachineCluster.ofThisRun('beside');
  const sh = (script: string): Promise<string> => cluster.machine(1).sh(`set -e; ${script}`, 400_000);
  const until = (script: string): Promise<string> => cluster.machine(1).until(script, 180_000);
  const serve = (docker: string, name: string): Promise<string> =>
    sh(`${docker} load -q -i /root/demo.tar
      ${docker} service create -d --no-resolve-image --name ${name} --hostname ${name} -p 8080:8080 enxame/demo:1`);

  before(async () => {
    await cluster.boot(1);
    await cluster.form();
  });
  after(() => cluster.end());

  it('keeps its published port and its files beside a local cluster', async () => {
    await serve('docker', 'real');
    await until('curl -sm5 10.0.1.11:8080 | grep real');
    expect(await sh('enxame dev up -d --name blue --workers 0')).to.contain('ports at 10.98.1.1');
    await serve('docker -H unix:///run/enxame/blue/node-1.sock', 'guest');
    await until('curl -sm5 10.98.1.1:8080 | grep guest');
    for (const address of ['10.0.1.11', '127.0.0.1'])
      expect(await sh(`curl -sm30 ${address}:8080`), address).to.contain('real');
    await sh('touch /var/lib/enxame/blue/dump.sql; enxame dev down --name blue --purge');
    expect(await sh('ls /var/lib/enxame/blue')).to.equal('dump.sql');
    expect(await sh('curl -sm30 10.0.1.11:8080')).to.contain('real');
  });

  it('lets its containers save their data when it is swept without its agent', async () => {
    await sh(`mkdir /root/box
      tar -c -C / usr/bin/dash | docker import - shell > /dev/null
      docker run -d -v /usr:/usr:ro -v /lib:/lib:ro -v /lib64:/lib64:ro -v /root/box:/box shell \\
        /usr/bin/dash -c 'trap "echo saved > /box/end; exit" TERM; echo > /box/ready; while :; do sleep 1; done'`);
    await until('ls /root/box/ready');
    await sh('systemctl stop enxame; enxame sweep');
    expect(await sh('cat /root/box/end')).to.equal('saved');
    // The package's scripts look for the same traces before they delete data.
    const traces = `grep -h ' /run/enxame/' /proc/net/unix || true; grep -s ':/enxame/' /proc/[0-9]*/cgroup || true`;
    expect(await sh(traces)).to.equal('');
  });
});
