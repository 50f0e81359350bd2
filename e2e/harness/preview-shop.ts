/** A project with PostgreSQL, a migration, a site and a mailer, deployed as the stack `shop`, and a token for its previews. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { eventually, shell, type CommandResult, type TestCluster } from './cluster.js';
import { GatewayClient } from './gateway.js';
import { postgresChanges, postgresRoot } from './postgres.js';
import { ProjectDirectory } from './project-directory.js';

export const shopImage = 'enxame/postgres:1';
export const previewDomain = 'preview.example.test';

const composeFile = `services:
  db:
    image: ${shopImage}
    restart: always
    volumes: [db:/data]
    healthcheck: {test: pg_isready -h localhost, interval: 30s, start_period: 5m, start_interval: 200ms}
    deploy:
      update_config: {monitor: 1s}
      placement: {constraints: [node.hostname==node-2]}
  web:
    build: .
    image: shop_web
    init: true
    ports: ["18471:8080"]
    environment: {PGHOST: db, WHO: "\${ENXAME_PREVIEW:-production}", MAIL: "\${MAIL:-}"}
    depends_on: {db: {condition: service_healthy}}
    pre_start:
      - command: [psql, -c, "select 'no migration'"]
    labels: {enxame.http: shop.example.test, enxame.http.port: "8080"}
    deploy:
      replicas: 2
      update_config: {monitor: 1s}
volumes: {db: {}}
`;

/** The site shows who it is and how many accounts it has. It also keeps sending that to `MAIL`. */
const program = `mkdir -p /tmp/site; cd /tmp/site
echo "$WHO $(psql -XAtc 'select count(*) from pgbench_accounts')" > index.html
while [ -n "$MAIL" ]; do timeout 1 nc $MAIL < index.html; sleep 0.3; done &
exec httpd -f -p 8080
`;

export class PreviewShop {
  readonly project: ProjectDirectory;
  /** The same files, deployed with the token. */
  readonly branch = new ProjectDirectory({});
  readonly #cluster: TestCluster;
  readonly #home = mkdtempSync(join(tmpdir(), 'enxame-previews-'));

  constructor(cluster: TestCluster) {
    this.#cluster = cluster;
    this.project = new ProjectDirectory(cluster.dockerEnvironment());
  }

  /** Each unit of `scale` is 100,000 accounts and about 15 MB. `mail`: a host and a port. */
  async start(scale: number, mail = ''): Promise<void> {
    const tar = join(this.#home, 'image.tar');
    writeFileSync(tar, postgresRoot(['psql', 'pgbench', 'pg_ctl', 'pg_isready']));
    await this.admin(`docker import ${postgresChanges} ${tar} ${shopImage}`);
    this.project.environment['MAIL'] = mail;
    this.writeFiles(this.project);
    await this.project.deploy('--yes', '-p', 'shop', '--resolve-image', 'never');
    await this.admin(`enxame exec shop_db -- pgbench -h localhost -q -i -s ${scale}`);
    await this.admin(`enxame preview enable shop --domain ${previewDomain} --data-from shop`);
    const token = await this.admin('enxame token create -q shop-pr --previews-of shop');
    this.branch.environment = { DOCKER_HOST: '', DOCKER_CONFIG: this.#home, ENXAME_TOKEN: token, MAIL: mail };
    const login = `enxame login https://${this.#cluster.addressOf(1)}:7443`;
    await eventually('the login', 60_000, async () => (await this.withToken(login)).code === 0);
    this.writeFiles(this.branch);
  }

  writeFiles(directory: ProjectDirectory): void {
    const Dockerfile = `FROM ${shopImage}\nCOPY site.sh /\nCMD ["sh", "/site.sh"]\n`;
    directory.write({
      'compose.yaml': composeFile,
      Dockerfile,
      'site.sh': program,
      '.dockerignore': '*.yaml\n',
    });
  }

  previewOptions(name: string): string[] {
    return ['--yes', '-p', 'shop', '--resolve-image', 'never', '--preview', name];
  }

  /** Runs a script in which `enxame` and `docker` use node 1's socket. Throws if it fails. */
  async admin(script: string): Promise<string> {
    const { code, stdout, stderr } = await this.tryAdmin(script);
    if (code !== 0) throw new Error(`${script} exited with ${code}: ${stdout}${stderr}`);
    return stdout.trim();
  }

  tryAdmin(script: string): Promise<CommandResult> {
    return shell(script, this.project.environment);
  }

  withToken(script: string): Promise<CommandResult> {
    return shell(script, this.branch.environment);
  }

  query(stack: string, sql: string): Promise<string> {
    return this.admin(`enxame exec ${stack}_db -- psql -h localhost -XAtc "${sql}"`);
  }

  /** `output` is that of the preview's deployment. */
  async visit(output: string): Promise<string> {
    const [, url = '', password] = /(https:\S+)\n +user preview, password (\w+)/.exec(output) ?? [];
    const headers = { authorization: `Basic ${btoa(`preview:${password}`)}` };
    return (await new GatewayClient(this.#cluster).until(url, 200, { node: 1, headers })).body.trim();
  }

  remove(): void {
    this.project.remove();
    this.branch.remove();
    rmSync(this.#home, { recursive: true, force: true });
  }
}
