/** Two nodes with a given number of running services, a full history, and every optional feature in use. */
import { createRootCa, issueSiteCertificate } from '#libs/pki';
import { patientHeartbeat, loadImages } from '../../dashboard/sample.js';
import { HttpReceiver } from '../../harness/alert-receivers.js';
import { busyboxImage } from '../../harness/busybox-image.js';
import { shell, TestCluster, type CommandResult } from '../../harness/cluster.js';
import { NodeProvider } from '../../harness/openid-providers.js';
import { ProjectDirectory } from '../../harness/project-directory.js';

/** A stack keeps this many deployments. The last ones have tasks, which fills each slot's history of five. */
const releases = { all: 50, withTasks: 5 };
const servicesPerNetwork = 50;
const quickUpdates = 'update_config: {monitor: 1s, parallelism: 0}';

const shop = `name: shop
services:
  web:
    image: enxame/demo:1
    labels: {enxame.http: shop.localhost, enxame.http.port: "8080", enxame.scale: 2..4}
    deploy: {${quickUpdates}}
  db:
    image: ${busyboxImage}
    init: true
    restart: always
    command: [sh, -c, "echo data > /data/file; seq 100; exec sleep 99999"]
    volumes: [db:/data]
    labels: {enxame.backup: "@daily"}
    deploy: {${quickUpdates}}
  report:
    image: ${busyboxImage}
    init: true
    command: "true"
    labels: {enxame.cron: "0 3 1 1 *"}
    deploy: {mode: replicated-job}
volumes: {db: {}}
`;

/** Every tenth service has a route. In a chain, each service depends on the one before it. */
function bulk(name: string, count: number, isChain: boolean): string {
  const networkOf = (index: number): string => `n${Math.floor(index / servicesPerNetwork)}`;
  const services = Array.from(
    { length: count },
    (_each, index) => `
  s${index}:
    image: enxame/demo:1
    restart: always
    healthcheck: {disable: true}
    environment: {RELEASE: "\${RELEASE:-${releases.all}}"}
    networks: [${networkOf(index)}]
    depends_on: [${isChain && index > 0 ? `s${index - 1}` : ''}]
    labels: {${index % 10 === 0 ? `enxame.http: ${name}-${index}.localhost, enxame.http.port: "8080"` : ''}}
    deploy: {replicas: "\${REPLICAS:-1}", ${quickUpdates}}`,
  );
  const networks = new Set(services.map((_each, index) => `${networkOf(index)}: {}`));
  return `name: ${name}\nservices:${services.join('')}\nnetworks: {${[...networks].join(', ')}}\n`;
}

async function traefikCertificates(): Promise<string> {
  const nowMs = Date.now();
  const { pem } = await issueSiteCertificate({
    ca: await createRootCa({ nowMs }),
    names: ['old.test'],
    nowMs,
  });
  const [certificate, key] = pem.split(/(?=-----BEGIN PRIVATE)/).map((part) => btoa(part));
  return JSON.stringify({ le: { Certificates: [{ domain: { main: 'old.test' }, certificate, key }] } });
}

export class SampleCluster extends TestCluster {
  readonly #project = new ProjectDirectory({});
  readonly #provider = new NodeProvider();
  #webhook: HttpReceiver | undefined;

  constructor() {
    super('bench-interfaces', 1);
  }

  async fill(services: number): Promise<void> {
    await this.up(patientHeartbeat);
    const address = this.addressOf(1);
    [this.#webhook] = await Promise.all([
      HttpReceiver.start(address),
      this.#provider.start(address),
      loadImages(this),
    ]);
    this.#project.write({
      'compose.yaml': shop,
      'bulk.yaml': bulk('bulk', services - 3, false),
      'chain.yaml': bulk('chain', services, true),
      'acme.json': await traefikCertificates(),
    });
    await this.#prepare(`mkdir target second-target; enxame backup target set $PWD/target --quiet
      enxame alert add ops --webhook $WEBHOOK
      docker node update --label-add enxame.gateway.addresses=$ADDRESS node-1
      docker node update --label-add enxame.gateway.addresses=${this.addressOf(2)} --availability pause node-2
      enxame deploy --yes
      docker node update --availability active node-2
      enxame volume backup shop_db; enxame cron run --wait shop_report`);
    for (let release = 1; release <= releases.all; release++) {
      const replicas = release > releases.all - releases.withTasks ? 1 : 0;
      await this.#prepare(`RELEASE=${release} REPLICAS=${replicas} enxame deploy -f bulk.yaml --yes`);
    }
  }

  /** Runs a line of `steps.ts`. */
  step(line: string, socket = this.socket): Promise<CommandResult> {
    return shell(`cd ${this.#project.path}; ${line}`, {
      ...this.dockerEnvironment(),
      DOCKER_HOST: `unix://${socket}`,
      ADDRESS: this.addressOf(1),
      BUSYBOX: busyboxImage,
      PROVIDER: this.#provider.enableCommand.replace('enxame sso enable ', ''),
      STATE: this.stateDir,
      WEBHOOK: this.#webhook?.url ?? '',
    });
  }

  async #prepare(script: string): Promise<void> {
    const { code, stdout, stderr } = await this.step(script);
    if (code !== 0) throw new Error(`${script}:\n${stdout.slice(-2_000)}${stderr}`);
  }

  override async end(): Promise<void> {
    await this.#webhook?.close();
    this.#provider.stop();
    this.#project.remove();
    await super.end();
  }
}
