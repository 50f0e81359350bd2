import { expect } from 'chai';
import { deployed, empty, imagesOf } from '../testing/example-cluster.js';
import { stackOf, withWeb, type Files } from '../testing/example-project.js';
import type { ClusterState } from './cluster.js';
import { consequencesOf } from './consequences.js';
import { planStack, type Plan } from './plan.js';

function planOf(files: Files, cluster: ClusterState = empty): Plan {
  const stack = stackOf(files);
  return planStack(stack, cluster, imagesOf(stack));
}

describe('the ports of a plan', () => {
  const portsOf = ({ services: [web] }: Plan) =>
    web!.spec.EndpointSpec?.Ports?.map((each) => each.TargetPort) ?? [];

  for (const [keys, expected] of [
    ['ports: ["5432:5432", "80:80"]', [80]],
    ['ports: ["15432:5432", "9229"]', []],
    ['ports: ["5432:80"]', [80]],
    ['ports: ["0.0.0.0:5432:5432"]', [5432]],
    ['ports: ["10.0.0.1:5432:5432"]', [5432]],
    ['ports: ["5432:5432"]\nlabels: {enxame.ports.allow: 10.0.0.0/8}', [5432]],
  ] as const)
    it(`are [${expected.join()}] for ${JSON.stringify(keys)}`, () => {
      expect(portsOf(planOf(withWeb(keys)))).to.deep.equal(expected);
    });

  it("say how to reach or publish a database's", () => {
    const [{ line, message }] = planOf(withWeb('ports: ["5432:5432"]')).warnings as [Plan['warnings'][0]];
    expect(line).to.equal(4);
    expect(message).to.include('enxame forward web 5432').and.include('"0.0.0.0:5432:5432"');
  });

  it('keep one that is published already', () => {
    const cluster = deployed(stackOf(withWeb('ports: ["0.0.0.0:5432:5432"]')));
    expect(planOf(withWeb('ports: ["5432:5432"]'), cluster).services[0]!.action).to.equal('unchanged');
  });

  it("take a bridge's address for their own", () => {
    const network =
      'networks: {default: {driver: bridge, driver_opts: {com.docker.network.bridge.host_binding_ipv4: 127.0.0.1}}}';
    expect(portsOf(planOf(withWeb('ports: ["80:80"]', network)))).to.deep.equal([]);
  });

  it('are marked if they are new and public', () => {
    const [web] = planOf(withWeb('ports: ["80:80", "10.0.0.1:81:81"]')).services;
    expect(consequencesOf(web!)).to.deep.equal(['opens 80/tcp to everybody who can reach the nodes']);
  });
});

describe('a variable that is not set', () => {
  const liveWith = (files: Files, KEY: string) => deployed(stackOf(files, { shell: { KEY } }));
  const config = 'configs: {a: {content: "key=${KEY}"}}';

  for (const [what, files] of [
    ['env A', withWeb('environment: {A: "postgres://shop:${KEY}@db"}')],
    ['env KEY', withWeb('environment: [KEY]')],
    ['command', withWeb('command:\n  - --requirepass\n  - $KEY')],
    ['label a', withWeb('deploy: {labels: [a=$KEY]}')],
    ['mount /data', withWeb('volumes: ["/srv/${KEY}/rows:/data"]')],
    ['env B', { 'compose.yaml': withWeb('env_file: web.env'), 'web.env': 'A=1\nB=$KEY' }],
    ['env C', { 'compose.yaml': withWeb('environment: {C: $URL}'), '.env': 'URL=a:${KEY}@b' }],
    ['env URL', { 'compose.yaml': withWeb('environment: [URL]'), '.env': 'URL=a:${KEY}@b' }],
  ] as const) {
    it(`does not blank ${what}`, () => {
      expect(() => planOf(files, liveWith(files, 'secret'))).to.throw(
        `variable KEY is not set, so ${what} of service web`,
      );
    });

    it(`is accepted in ${what} if that is new or has no value`, () => {
      for (const cluster of [empty, liveWith(files, '')]) expect(() => planOf(files, cluster)).not.to.throw();
    });
  }

  it("does not blank a config's content", () => {
    const files = withWeb('configs: [a]', config);
    const cluster = liveWith(files, 'secret');
    const payloads = cluster.payloads.map((each) => ({ ...each, isOutdated: true }));
    expect(() => planOf(files, { ...cluster, payloads })).to.throw('so config a would lose');
  });

  it('is accepted with an empty default', () => {
    const files = withWeb('environment: {A: "${KEY:-}"}');
    expect(planOf(files, liveWith(files, 'secret')).services[0]!.action).to.equal('update');
  });

  it('does not make a port public', () => {
    expect(() => planOf(withWeb('ports: ["${BIND}:81:81"]'))).to.throw(
      'port 81 of service web would be public',
    );
  });
});

describe('a mount whose writes the next release would discard', () => {
  const app = (volumes: string) => `services: {web: {build: ., volumes: [${volumes}]}}\nvolumes: {db: {}}`;
  const project = { Dockerfile: '', 'var/db.sqlite3': 'rows', 'node_modules/a/test.db': '' };

  it('is refused for a database in the build context', () => {
    expect(() => stackOf({ ...project, 'compose.yaml': app('.:/app') })).to.throw(
      './var/db.sqlite3 looks like a database',
    );
  });

  it('is accepted if a volume has the database, or the mount is read-only', () => {
    for (const volumes of ['.:/app, db:/app/var', '".:/app:ro"'])
      expect(stackOf({ ...project, 'compose.yaml': app(volumes) }).services).to.have.length(1);
  });

  it('is refused for a small directory of settings, unless it becomes a volume', () => {
    const files = { 'compose.yaml': withWeb('volumes: [./config:/config]'), 'config/app.json': '{}' };
    expect(() => stackOf(files)).to.throw('would discard what the program writes to ./config');
    expect(stackOf(files, { bindsAsVolumes: true }).services).to.have.length(1);
  });

  it('is refused for volumes_from', () => {
    expect(() => stackOf(withWeb('volumes_from: [db]', '  db: {image: db}'))).to.throw(
      'volumes_from: not supported',
    );
  });
});
