/** With the real HAProxy. It listens on unix sockets, so the machine's ports do not matter. */
import { findHaproxy } from '#libs/configuration';
import type { Middleware, Route } from '#libs/gateway';
import type { CertificateItem } from '#libs/model';
import { expect } from 'chai';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, get, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'node:tls';
import type { GatewayAssignment } from './assignment.js';
import { configurationOf } from './configuration.js';
import { GatewayFolder, type Configuration } from './gateway-folder.js';
import { Haproxy, RefusedConfiguration } from './haproxy.js';
import { HaproxyUpdater } from './haproxy-updater.js';
import { Quarantine } from './quarantine.js';
import { RetriedServers } from './retried-servers.js';
import { endpointsOf, webId } from './testing/example-items.js';
import { until } from '../node/until.js';

function certificateOf(id: string, subject: string, names: string[]): CertificateItem {
  const options = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout - -subj /CN=${subject}`;
  const pem = execFileSync('openssl', options.split(' '), { encoding: 'utf8', stdio: 'pipe' });
  return { kind: 'certificates/certificate', id, names, issuer: 'cluster', pem };
}

function routeOf(name: string, hosts: string[], middlewares: Middleware[] = []): Route {
  return {
    name: `${name}@enxame`,
    rules: hosts.map((host) => ({ text: host, match: { kind: 'host', name: host }, priority: 1 })),
    schemes: ['http'],
    certificateNames: [],
    middlewares,
    target: { serviceId: webId, protocol: 'http' },
  };
}

describe('updating HAProxy', function () {
  this.timeout(60_000);
  const task = createServer((_, response) => response.end());
  let runDir: string;
  let folder: GatewayFolder;
  let haproxy: Haproxy;
  let updater: HaproxyUpdater;
  let fallback: CertificateItem;
  const warnings: unknown[] = [];
  const tasks = (...ids: string[]) => [endpointsOf(ids, (task.address() as AddressInfo).port)];
  const assignmentOf = (routes: Route[], more: Partial<GatewayAssignment> = {}): GatewayAssignment => ({
    settings: {
      kind: 'gateway/settings',
      id: 'settings',
      trustedPeers: [],
      expectsProxyProtocol: false,
      writesAccessLog: false,
    },
    routes: [{ kind: 'gateway/routes', id: webId, name: 'web', routes }],
    endpoints: tasks('a'),
    certificates: [fallback],
    challenges: [],
    publishers: [],
    ...more,
  });
  const configure = (assignment: GatewayAssignment): Configuration => {
    const listeners = [80, 443].map((port) => ({ address: 'unix@port', port }));
    const node = { listeners, source: '127.0.0.1', connectionsMax: 100, avoided: new Set<string>() };
    return configurationOf(assignment, node, undefined);
  };
  const update = (routes: Route[], more?: Partial<GatewayAssignment>) =>
    updater.update(configure(assignmentOf(routes, more)));
  const statusOf = async (host: string): Promise<number | undefined> => {
    const call = get({ socketPath: folder.pathOf('port:80'), headers: { host }, agent: false });
    const [response] = (await once(call, 'response')) as [IncomingMessage];
    return response.resume().statusCode;
  };
  const subjectFor = async (servername: string): Promise<unknown> => {
    const socket = connect({ path: folder.pathOf('port:443'), servername, rejectUnauthorized: false });
    await once(socket, 'secureConnect');
    const { subject } = socket.getPeerCertificate();
    socket.destroy();
    return subject.CN;
  };
  const web = [routeOf('web', ['web.test'])];

  before(async () => {
    runDir = mkdtempSync(join(tmpdir(), 'enxame-gateway-'));
    folder = new GatewayFolder(runDir);
    folder.create();
    haproxy = new Haproxy(folder, findHaproxy());
    updater = new HaproxyUpdater(haproxy, folder, (_level, _message, fields) => warnings.push(fields));
    fallback = certificateOf('default', 'default', []);
    await once(task.listen(0, '127.0.0.1'), 'listening');
  });
  beforeEach(() => update(web));
  afterEach(() => expect(warnings.splice(0)).to.deep.equal([]));
  after(async () => {
    await updater.stop();
    task.close();
    rmSync(runDir, { recursive: true });
  });

  it('changes tasks, names and certificates without a reload', async () => {
    const { current } = await haproxy.workers();
    await update(web, { endpoints: tasks() });
    expect(await statusOf('web.test')).to.equal(503);
    await update([routeOf('web', ['new.test'])], {
      certificates: [fallback, certificateOf('one', 'first', ['new.test'])],
    });
    expect([await statusOf('web.test'), await statusOf('new.test')]).to.deep.equal([404, 200]);
    expect(await subjectFor('new.test')).to.equal('first');
    const certificates = [
      certificateOf('default', 'renewed', []),
      certificateOf('two', 'second', ['new.test']),
    ];
    await update(web, { certificates, endpoints: tasks('b') });
    expect([await subjectFor('new.test'), await subjectFor('other.test')]).to.deep.equal([
      'second',
      'renewed',
    ]);
    // HAProxy refuses to delete a server until its threads have closed the idle connections to it.
    await until(10_000, async () => {
      await updater.deleteRetired([]);
      return !updater.hasRetiredServers;
    });
    expect(updater.hasRetiredServers).to.equal(false);
    expect((await haproxy.workers()).current).to.equal(current);
  });

  it('keeps its old routes updated while HAProxy refuses a new one, then reloads without that route', async () => {
    const broken = routeOf(
      'broken',
      ['broken.test'],
      [{ kind: 'allow-list', ranges: ['10.0.0.0/99'], status: 403 }],
    );
    const assignment = assignmentOf([...web, broken, routeOf('new', ['new.test'])], { endpoints: tasks() });
    const error: unknown = await updater.update(configure(assignment)).catch((refusal: unknown) => refusal);
    expect(error).to.be.instanceOf(RefusedConfiguration);
    expect([await statusOf('web.test'), await statusOf('new.test')]).to.deep.equal([503, 404]);
    const quarantine = new Quarantine();
    expect(
      quarantine.blame((error as RefusedConfiguration).alert, configure(assignment), assignment),
    ).to.equal(true);
    const { errors, routes } = quarantine.filter(assignment);
    expect(errors.join()).to.include('HAProxy refused route broken@enxame');
    await update([], { routes });
    expect([await statusOf('broken.test'), await statusOf('new.test')]).to.deep.equal([404, 200]);
  });

  it('lets an old worker exit although no agent reads its log', async () => {
    expect(await statusOf('web.test')).to.equal(200);
    await update([...web, routeOf('more', ['more.test'])]);
    expect(await until(20_000, async () => (await haproxy.workers()).old.length === 0)).to.equal(true);
  });

  it('names a certificate that it cannot load', async () => {
    const broken = { ...fallback, id: 'broken', names: ['web.test'], pem: 'no certificate' };
    const assignment = assignmentOf(web, { certificates: [fallback, broken] });
    const error = (await updater
      .update(configure(assignment))
      .catch((refusal: unknown) => refusal)) as RefusedConfiguration;
    const quarantine = new Quarantine();
    quarantine.blame(error.alert, configure(assignment), assignment);
    const { certificates } = quarantine.filter(assignment);
    expect(certificates).to.deep.equal([fallback]);
    await update(web, { certificates: [...certificates, certificateOf('good', 'good', ['web.test'])] });
    expect(await subjectFor('web.test')).to.equal('good');
    warnings.length = 0;
  });

  it('keeps serving while the master does not answer, and reloads when the master is back', async () => {
    const impatient = new Haproxy(folder, findHaproxy(), 300);
    impatient.adopt();
    const master = Number(folder.read('master.pid'));
    const routes = [...web, routeOf('late', ['late.test'])];
    process.kill(master, 'SIGSTOP');
    try {
      const failed = new HaproxyUpdater(impatient, folder, () => undefined).update(
        configure(assignmentOf(routes)),
      );
      expect(await failed.catch(String)).to.include('did not answer');
      expect(await statusOf('web.test')).to.equal(200);
    } finally {
      process.kill(master, 'SIGCONT');
    }
    await update(routes);
    expect([await statusOf('late.test'), Number(folder.read('master.pid'))]).to.deep.equal([200, master]);
  });

  it('kills a silent master that keeps a change from the worker', async function () {
    this.timeout(30_000);
    const impatient = new Haproxy(folder, findHaproxy(), 300);
    impatient.adopt();
    process.kill(Number(folder.read('master.pid')), 'SIGSTOP');
    await impatient.load().catch(() => undefined);
    const watch = impatient.hangWatch(() => watch.stop());
    watch.start();
    expect(await until(20_000, async () => impatient.hasDied).finally(() => haproxy.kill())).to.equal(true);
    await update(web);
    expect(await statusOf('web.test')).to.equal(200);
  });

  it('stops waiting for the answer of a worker that has exited', async () => {
    const { current } = await haproxy.workers();
    const master = Number(folder.read('master.pid'));
    // Stop the master to force a missing answer, which otherwise happens in only about one reload in a hundred.
    process.kill(master, 'SIGSTOP');
    try {
      const answer = new Haproxy(folder, findHaproxy(), 120_000).askWorker(current!, 'show info');
      process.kill(current!, 'SIGKILL');
      expect(await answer).to.equal(undefined);
    } finally {
      await haproxy.kill();
    }
  });

  it('identifies the task that refused the retried connections', async () => {
    const [item] = tasks('a', 'dead');
    item!.endpoints[1]!.address = '127.0.0.2';
    await update(web, { endpoints: [item!] });
    for (let sent = 0; sent < 4; sent++) expect(await statusOf('web.test')).to.equal(200);
    const retried = new RetriedServers();
    const read = async (): Promise<string[]> => {
      retried.note('web@enxame');
      return (await retried.read(haproxy, updater.loaded!.state.backends)).map(({ taskId }) => taskId);
    };
    expect([await read(), await read()]).to.deep.equal([['dead'], []]);
  });
});
