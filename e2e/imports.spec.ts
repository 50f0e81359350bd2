/** The import rules. Imports go one way: `model <- every other library <- apps <- e2e`. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { dirname, join, normalize } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect } from 'chai';

const root = fileURLToPath(new URL('../..', import.meta.url));

interface Rule {
  /** Libraries that the directory may import besides `#libs/model`. */
  libraries?: readonly string[];
  /** The code must not use files, sockets, processes or timers. */
  isPure?: boolean;
}

/** The longest matching path applies. Directories that are not listed may import only `#libs/model`. */
const rules: Readonly<Record<string, Rule>> = {
  'libs/acme': { libraries: ['http', 'pki'] },
  // Also runs in a browser.
  'libs/api-client': { isPure: true },
  'libs/gateway': { isPure: true },
  // Only for the parser of image names.
  'libs/compose': { libraries: ['images'], isPure: true },
  'libs/docker-api': { libraries: ['http'] },
  'libs/images': { libraries: ['concurrency', 'files', 'http'] },
  'libs/leases': { isPure: true },
  'libs/model': { isPure: true },
  'libs/network': { libraries: ['balancer', 'concurrency', 'files'] },
  'libs/orchestrator': { libraries: ['gateway', 'template'], isPure: true },
  'libs/pki': { libraries: ['files', 'http'] },
  'libs/raft/src/core': { isPure: true },
  'libs/raft/src/transport': { libraries: ['rpc'] },
  'libs/raft/src/wal': { libraries: ['files'] },
  'libs/restic': { libraries: ['configuration', 'http'] },
  'libs/runtime': { libraries: ['concurrency', 'faults', 'files', 'http'] },
  'libs/scheduler': { isPure: true },
  'libs/sim': { libraries: ['raft'], isPure: true },
  // The command-line entry point, which reads arguments and prints, so it is not pure.
  'libs/sim/src/main.ts': { libraries: ['raft'] },
  'libs/status': { libraries: ['api-client'], isPure: true },
  'libs/telemetry': { libraries: ['http'] },
  'libs/template': { isPure: true },
};

/**
 * The agent's directories. Each may import only those listed before it. The last two entries cover the files beside
 * these directories, and any directory that is not listed.
 */
const agentFolders = [
  'node/',
  'traffic/',
  'engine/events/',
  'engine/system/',
  'engine/front-door/',
  'engine/build/',
  'engine/buildkit/',
  'engine/images/',
  'engine/volumes/',
  'engine/networks/',
  'engine/containers/',
  'engine/plugins/',
  'engine/usage/',
  'log-drivers/',
  'log-history/',
  'metrics/',
  'gateway/',
  'tasks/',
  'session/',
  'swarm/',
  'engine/',
  '',
];

/** The manager's subjects. Each may import only those listed before it. The last entry covers the files beside them. */
const managerSubjects = [
  'timing/',
  'cluster/',
  'api/',
  'objects/',
  'traffic/',
  'access/',
  'inspection/',
  'scheduling/',
  'data/',
  'releases/',
  'problems/',
  'migrations/',
  '',
];

/** The imports that may point to a later subject of the manager. */
const upwardImports: readonly (readonly [importer: RegExp, imported: RegExp])[] = [
  // A table only declares stored data, which any feature may read.
  [/./, /-tables?\.js$/],
  // Admission applies the rules of every feature, and automatic rollbacks are admitted too.
  [/\/services\/(admission\/|service-writer)/, /./],
  [/\/leader\/loops\.ts$/, /\/service-changes\.js$/],
  // A module registers its checks, and a deployment describes itself as an event.
  [/\.module\.ts$/, /\/health\/(health\.module|problem-watch)\.js$/],
  [/\/describe-deployment\.ts$/, /\/event-record\.js$/],
  // These two list all features: the types of what can be injected, and the routes.
  [/\/api\/(edge\/providers|openapi\/main)\.ts$/, /./],
  [/\/check-fit\.ts$/, /\/node-refusals\.js$/],
  [/\/unchecked-labels\.ts$/, /\/ownership\.js$/],
];

const outside = /^(node:)?(fs|net|http|https|dgram|os|child_process|timers)(\/promises)?$/;
/** Matches tests and test support code. */
const forTests = /\.spec\.ts$|\/testing\/|\/src\/testing\.ts$/;

function importsOf(file: string): string[] {
  const text = readFileSync(join(root, file), 'utf8');
  return [...text.matchAll(/(?:from|import\(|^import)\s*'([^']+)'/gm)].map((match) => match[1] as string);
}

function ruleOf(file: string): Rule {
  const folder = Object.keys(rules)
    .filter((path) => file === path || file.startsWith(`${path}/`))
    .sort((a, b) => b.length - a.length)[0];
  return folder === undefined ? {} : (rules[folder] as Rule);
}

function agentLayerOf(path: string): number {
  return agentFolders.findIndex((folder) => path.startsWith(`apps/agent/src/${folder}`));
}

function pointsUpInManager(file: string, target: string): boolean {
  const layerOf = (path: string): number =>
    managerSubjects.findIndex((subject) => path.startsWith(`apps/manager/src/${subject}`));
  const isAllowed = upwardImports.some(
    ([importer, imported]) => importer.test(file) && imported.test(target),
  );
  return layerOf(target) > layerOf(file) && !isAllowed;
}

/** Returns the reason why the file may not import this module. Undefined if the import is allowed. */
function refusal(file: string, imported: string): string | undefined {
  const [top, name] = file.split('/');
  const target = imported.startsWith('.') ? normalize(join(dirname(file), imported)) : imported;
  const [targetTop, targetName] = target.split('/');
  if (targetTop === 'apps' && (top !== 'apps' || name !== targetName)) return 'apps are imported by nobody';
  if (targetTop === 'e2e') return 'end-to-end tests are imported by nobody';
  if (imported.startsWith('@nestjs/') && !file.startsWith('apps/manager/'))
    return 'only the manager imports NestJS';
  if (forTests.test(file)) return undefined;
  if (top === 'apps') {
    if (agentLayerOf(target) > agentLayerOf(file)) return "the agent's folders import only those before them";
    if (pointsUpInManager(file, target)) return "the manager's subjects import only those before them";
    return target === '#libs/sim' || target.endsWith('/testing') ? 'this is for tests' : undefined;
  }
  const { libraries = [], isPure = false } = ruleOf(file);
  if (isPure && outside.test(imported)) return 'pure code reaches no file, socket, process or timer';
  if (targetTop !== '#libs') return undefined;
  const isAllowed = name !== 'model' && ['model', ...libraries].includes(targetName ?? '');
  return isAllowed ? undefined : 'libraries import #libs/model, and what the table says';
}

/**
 * Returns each cycle as the list of its files. Type imports count, because they couple files just as much for a reader.
 */
function cyclesIn(imports: ReadonlyMap<string, readonly string[]>): string[] {
  const cycles: string[] = [];
  const visited = new Set<string>();
  const visit = (file: string, path: readonly string[]): void => {
    if (path.includes(file)) cycles.push([...path.slice(path.indexOf(file)), file].join(' -> '));
    if (visited.has(file)) return;
    visited.add(file);
    for (const target of new Set(imports.get(file))) visit(target, [...path, file]);
  };
  for (const file of imports.keys()) visit(file, []);
  return cycles;
}

describe('imports', () => {
  const files = execFileSync('git', ['ls-files', '--', 'apps/*.ts', 'apps/*.tsx', 'libs/*.ts'], {
    cwd: root,
    encoding: 'utf8',
  })
    .split('\n')
    .filter((file) => file !== '' && !file.includes('/generated/'));

  it('go one way', () => {
    const found = files.flatMap((file) =>
      importsOf(file).flatMap((imported) => {
        const why = refusal(file, imported);
        return why === undefined ? [] : [`${file} imports ${imported}: ${why}`];
      }),
    );
    expect(found).to.deep.equal([]);
  });

  it("go between the manager's subjects that ARCHITECTURE.md lists", () => {
    const found = files.flatMap((file) => /^apps\/manager\/src\/([^/]+\/)/.exec(file)?.[1] ?? []);
    const section = /### The manager[^]*### The agent/.exec(
      readFileSync(join(root, 'ARCHITECTURE.md'), 'utf8'),
    );
    const described = [...(section?.[0] ?? '').matchAll(/^\| `([^`]+)`/gm)].map(([, name]) => name);
    expect([...new Set(found)]).to.deep.equal(described);
    expect(managerSubjects).to.have.members([...described, '']);
  });

  it('leave outgoing HTTP requests to libs/http', () => {
    const client =
      /import (\{[^}]*\b(request|get)\b[^}]*\}|\* as \w+|\w+) from '(node:)?https?'|'undici'|(?<![\w.#]|async )fetch\(/;
    const clients = files
      .filter((file) => !forTests.test(file) && !file.startsWith('apps/dashboard/'))
      .filter((file) => client.test(readFileSync(join(root, file), 'utf8')));
    expect(clients).to.deep.equal([
      'libs/http/src/request.ts',
      // The registry client streams layers through undici, with the proxy rules and CAs of libs/http.
      'libs/images/src/outbound/exchange.ts',
      'libs/images/src/outbound/outbound.ts',
      'libs/images/src/registry/endpoint.ts',
    ]);
  });

  it('form no cycles between files', () => {
    const targetsOf = (file: string): string[] =>
      importsOf(file)
        .filter((imported) => imported.startsWith('.'))
        .map((imported) => normalize(join(dirname(file), imported)).replace(/\.js$/, '.ts'));
    // The simulation's actors and their world refer to each other's types on purpose.
    const product = files.filter((file) => !forTests.test(file) && !file.startsWith('libs/sim/'));
    expect(cyclesIn(new Map(product.map((file) => [file, targetsOf(file)])))).to.deep.equal([]);
    expect(cyclesIn(new Map(Object.entries({ a: ['b'], b: ['c'], c: ['b'] })))).to.deep.equal([
      'b -> c -> b',
    ]);
  });

  it('are refused when they break a rule', () => {
    const refused: [string, string][] = [
      ['libs/model/src/x.ts', '#libs/store'],
      ['libs/store/src/x.ts', '#libs/raft'],
      ['libs/scheduler/src/x.ts', 'node:fs'],
      ['libs/store/src/x.ts', '@nestjs/common'],
      ['apps/agent/src/x.ts', '@nestjs/core'],
      ['apps/manager/src/x.spec.ts', '../../agent/src/main.js'],
      ['apps/agent/src/x.ts', '#libs/sim'],
      ['libs/pki/src/x.spec.ts', '../../../apps/cli/src/main.js'],
      ['apps/agent/src/engine/events/x.ts', '../containers/index.js'],
      ['apps/agent/src/session/x.ts', '../swarm/swarm.js'],
      ['apps/agent/src/tasks/x.ts', '../new-folder/x.js'],
      ['apps/manager/src/cluster/sessions/x.ts', '../../data/volumes/x.js'],
      ['apps/manager/src/api/x.ts', '../app.module.js'],
    ];
    for (const [file, imported] of refused) expect(refusal(file, imported), file).to.be.a('string');
    expect(refusal('libs/network/src/x.ts', '#libs/balancer')).to.equal(undefined);
    expect(refusal('apps/agent/src/x.ts', '#libs/runtime')).to.equal(undefined);
    expect(refusal('apps/agent/src/swarm/x.ts', '../session/x.js')).to.equal(undefined);
  });
});
