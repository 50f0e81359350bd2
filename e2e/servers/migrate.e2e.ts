/**
 * Tests `enxame migrate` on a realistic machine: dockerd with a Swarm, a stack and a container, and Enxame installed
 * beside it.
 */
import { expect } from 'chai';
import { busyboxArchive } from '../harness/busybox-image.js';
import { eventually } from '../harness/cluster.js';
import { MachineCluster } from '../machines/cluster.js';
import { dockerd } from '../machines/other-programs.js';

/**
 * Each start appends the task's secret and config to the page that it serves. The stack avoids Swarm's load balancer,
 * which needs IPVS, because the test kernels lack it.
 */
const stack = `version: "3.8"
services:
  web:
    image: enxame/busybox:1
    command: ["sh", "-c", "cat /run/secrets/password /greeting >>/data/index.html; exec httpd -f -p 8080 -h /data"]
    stop_grace_period: 1s
    ports: [{target: 8080, published: 80, mode: host}]
    volumes: ["data:/data"]
    secrets: [password]
    configs: [{source: greeting, target: /greeting}]
    networks: [front]
    deploy: {endpoint_mode: dnsrr}
volumes: {data: {}}
networks: {front: {}}
secrets: {password: {file: ./password}}
configs: {greeting: {file: ./greeting}}
`;
const line = 'secret\nhello\n';

describe('migration from a Docker Swarm', function () {
  this.timeout(300_000);
  const cluster = MachineCluster.ofThisRun('migrate');
  const machine = cluster.machine(1);
  /** The page in dockerd's volume. */
  let page: string;

  before(async () => {
    const archive = await busyboxArchive();
    await cluster.boot(1, { 1: dockerd });
    machine.write('/root/busybox.tar', archive);
    machine.write('/root/stack.yml', stack);
    machine.write('/root/password', 'secret\n');
    machine.write('/root/greeting', 'hello\n');
    await machine.sh(`set -e; cd /root
      export DOCKER_CONTEXT=default
      docker network create --subnet 172.30.0.0/24 back
      docker network connect --ip 172.30.0.9 back old
      docker load -q -i busybox.tar
      docker swarm init --advertise-addr ${machine.address} --default-addr-pool 10.200.0.0/16
      docker stack deploy --resolve-image never -c stack.yml shop`);
    page = await answer(80, line);
  });
  after(() => cluster.end());

  /** Polls the port from an external client, until the response starts with `words`. */
  const answer = (port: number, words: string): Promise<string> =>
    eventually(`${JSON.stringify(words)} at port ${port}`, 60_000, async () => {
      const url = `http://${machine.address}:${port}/`;
      const { stdout, stderr } = await cluster.segment.fromClient('curl', '-sSm2', url);
      return stdout.startsWith(words) ? stdout : Promise.reject(new Error(stdout + stderr));
    });
  const runningIn = (context: string): Promise<string> =>
    machine.sh(`docker --context ${context} ps --format '{{.Names}}' | cut -d. -f1 | sort | paste -sd,`);

  it('lists what will differ, and changes nothing without confirmation', async () => {
    const { code, stdout, stderr } = await machine.trySh('enxame migrate </dev/null');
    expect(code, stderr).to.equal(1);
    expect(stdout)
      .to.match(/services +shop_web\n/)
      .and.to.match(/containers +old\n/);
    expect(stdout).to.match(/shop_password: using the value from shop_web\.1\./);
    expect(stderr).to.contain('add --yes');
    expect(await runningIn('default')).to.equal('old,shop_web');
  });

  it('migrates the stack and the container with their data, even if it is killed halfway', async () => {
    // Kill the migration while it is stopping dockerd's containers.
    await machine.sh(`enxame migrate --yes >/dev/null & migration=$!
      journal=$(docker --context enxame info -f '{{.DockerRootDir}}')/migration/journal.json
      until grep -qs '"phase":"stopping"' $journal || ! kill -0 $migration; do sleep 0.05; done
      kill -9 $migration`);
    const said = await machine.sh('enxame migrate --yes');
    expect(said).to.contain('To undo the migration: enxame migrate --back');
    await answer(80, page + line);
    await answer(9000, '');
    expect(await runningIn('default')).to.equal('');
    expect(await runningIn('enxame')).to.equal('old,shop_web');
    const stacks = 'docker --context enxame stack ls --format "{{.Name}} {{.Services}}"';
    expect(await machine.sh(stacks)).to.equal('shop 1');
    const address = '{{.NetworkSettings.Networks.back.IPAddress}}';
    expect(await machine.sh(`docker --context enxame inspect -f ${address} old`)).to.equal('172.30.0.9');
    expect(await machine.sh('enxame migrate --yes')).to.contain('Everything has already been migrated');
  });

  it("gives the cluster addresses outside the site's network, so that programs on the host can reach its containers", async () => {
    const network = await machine.sh(
      `task=$(docker --context enxame ps -qf name=shop_web)
       docker --context enxame inspect -f '{{range $name, $network := .NetworkSettings.Networks}}{{$name}} {{$network.IPAddress}}{{end}}' $task`,
    );
    expect(network).to.match(/^shop_front 1[79]2\./);
    const [, address] = network.split(' ');
    expect(await machine.sh(`curl -sSm2 http://${address}:8080`)).to.contain(line.trim());
  });

  it("returns to dockerd's earlier state with the command that it suggested", async () => {
    await machine.sh('enxame migrate --back --yes');
    await answer(80, page + line);
    await answer(9000, '');
    expect(await runningIn('default')).to.equal('old,shop_web');
    expect(await runningIn('enxame')).to.equal('');
  });
});
