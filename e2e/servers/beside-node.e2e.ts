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
      ${docker} service create -d --no-resolve-image --name ${name} --hostname ${name} -p 8080:8080 \\
        -l enxame.http=${name}.test enxame/demo:1`);
  const localAt = (name: string): string => `export DOCKER_HOST=unix:///run/enxame/${name}/node-1.sock`;
  const gatewayServes = (name: string, address: string): Promise<string> =>
    until(`curl -skLm5 --connect-to ::${address}: http://${name}.test/ | grep ${name}`);
  const apiAnswers = (address: string): Promise<string> => until(`curl -skm5 https://${address}:7443/_ping`);

  before(async () => {
    await cluster.boot(1);
    await cluster.form();
  });
  after(() => cluster.end());

  it('keeps its ports and its files beside a local cluster', async () => {
    await serve('docker', 'real');
    await until('curl -sm5 10.0.1.11:8080 | grep real');
    expect(await sh('enxame dev up -d --name blue --workers 0')).to.contain('ports at 10.98.0.1');
    await serve('docker -H unix:///run/enxame/blue/node-1.sock', 'guest');
    await until('curl -sm5 10.98.0.1:8080 | grep guest');
    for (const address of ['10.0.1.11', '127.0.0.1'])
      expect(await sh(`curl -sm30 ${address}:8080`), address).to.contain('real');

    // The local cluster opens its gateway and its API while the real node has neither.
    await sh('enxame gateway disable');
    await sh(`${localAt('blue')}; enxame token create dev --role viewer`);
    await gatewayServes('guest', '10.98.0.1');
    await apiAnswers('10.98.0.1');
    await sh('enxame gateway enable; enxame token create ci --role viewer');
    await gatewayServes('real', '10.0.1.11');
    await apiAnswers('10.0.1.11');
    await gatewayServes('guest', '10.98.0.1');

    await sh('touch /var/lib/enxame/blue/dump.sql; enxame dev down --name blue --purge');
    expect(await sh('ls /var/lib/enxame/blue')).to.equal('dump.sql');
    expect(await sh('curl -sm30 10.0.1.11:8080')).to.contain('real');
  });

  it('reports an HTTPS port that another program has taken', async () => {
    await sh(`enxame token rm ci; while ss -Hltn | grep -q ':7443 '; do sleep 0.2; done
      systemd-run -q --unit holder systemd-socket-activate -l 127.0.0.1:7443 /bin/true`);
    await until(`ss -Hltn | grep 127.0.0.1:7443`);
    await sh('enxame token create ci --role viewer');
    await until(`enxame status | grep 'The HTTPS API on machine-1 has a problem: cannot open port 7443'`);
    await sh('systemctl stop holder');
    await until('enxame status');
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

  it('gets its ports from a local cluster that was there first', async () => {
    await sh('rm -rf /var/lib/enxame/*; enxame dev up -d --name dev --workers 0');
    await serve('docker -H unix:///run/enxame/dev/node-1.sock', 'guest');
    await sh(`${localAt('dev')}; enxame token create dev --role viewer`);
    for (const address of ['127.0.0.1', '10.98.0.1']) await gatewayServes('guest', address);
    await apiAnswers('10.98.0.1');

    // A stored local cluster may have the default VXLAN port.
    const old = 'enxame dev up -d --name old --workers 0';
    await sh(`${old}; sed -i s/4811/4789/ /var/lib/enxame/old/node-1/config.json`);

    await sh('systemctl start enxame');
    await until('docker info');
    await sh('enxame up --yes localhost');
    await until(`enxame dev ls | grep 'old.*stopped'`);
    expect(await sh(`! ${old} 2>&1`)).to.contain('uses the default VXLAN port');
    await serve('docker', 'real');
    await sh('enxame token create ci --role viewer');
    for (const address of ['127.0.0.1', '10.0.1.11']) await gatewayServes('real', address);
    await apiAnswers('10.0.1.11');
    await until('curl -sm5 10.0.1.11:8080 | grep real');
    await gatewayServes('guest', '10.98.0.1');
    await apiAnswers('10.98.0.1');
    await until('enxame status');
    await sh('enxame dev down --name dev --purge');
  });
});
