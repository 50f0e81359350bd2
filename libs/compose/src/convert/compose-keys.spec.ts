import { expect } from 'chai';
import { readFileSync } from 'node:fs';
import { ComposeError } from '../contract.js';
import { stackOf } from '../testing/example-project.js';

const list = new URL('../../../../../libs/compose/src/convert/testdata/compose-keys.txt', import.meta.url);
const keys = readFileSync(list, 'utf8').match(/^\w.*/gm) ?? [];

/** Each key is tried with these until one has an effect. */
const samples: unknown[] = [
  ['b'],
  ['b=7'],
  { b: '7' },
  ...'77 true false 7s b /b 7g B'.split(' '),
  ...'host always none global dnsrr pause start-first udp golang disabled service_healthy image'.split(' '),
];

/** The sibling keys that the keys under each path require. */
const contexts: Record<string, unknown> = {
  'services.*.build': { context: '.' },
  'services.*.configs': [{ source: 'a' }],
  'services.*.secrets': [{ source: 'a' }],
  'services.*.depends_on': { b: { condition: 'service_started' } },
  'services.*.deploy.resources.reservations.generic_resources': [{ discrete_resource_spec: { kind: 'a' } }],
  'services.*.devices': [{ source: '/a' }],
  'services.*.healthcheck': { test: 'a' },
  'services.*.ports': [{ target: 1 }],
  'services.*.pre_start': [{ command: 'a' }],
  'services.*.ulimits': { a: { soft: 1, hard: 1 } },
  'services.*.deploy.update_config': {},
  'services.*.deploy.rollback_config': {},
  'services.*.deploy.restart_policy': {},
};

function put(into: unknown, [step, ...rest]: string[], value: unknown): unknown {
  if (step === undefined) return value;
  if (step === '[]') return [put((into as unknown[] | undefined)?.[0], rest, value)];
  const mapping = (into ?? {}) as Record<string, unknown>;
  const name = step === '*' ? (Object.keys(mapping)[0] ?? 'a') : step;
  return { ...mapping, [name]: put(mapping[name], rest, value) };
}

function projectFor(key: string): unknown {
  const type = /\]\.(bind|tmpfs|image)\./.exec(key)?.[1] ?? 'volume';
  const mount = { type, target: '/a', source: { bind: '/a', image: 'a', volume: 'a' }[type] };
  const payloads = (kind: string): object => {
    const source = new RegExp(`^${kind}.*(content|environment)$`).exec(key)?.[1] ?? 'file';
    return { a: { [source]: 'a' }, b: { file: 'b' } };
  };
  const service = {
    image: 'a',
    expose: ['1'],
    mem_limit: '1g',
    volumes: [mount],
    networks: { a: {} },
    secrets: ['a'],
    configs: ['a'],
  };
  let project: unknown = {
    services: { a: service, b: { image: 'b', restart: 'always' } },
    networks: { a: {} },
    volumes: { a: {}, b: {} },
    secrets: payloads('secrets'),
    configs: payloads('configs'),
  };
  for (const [path, value] of Object.entries(contexts))
    if (key.startsWith(`${path}.`)) project = put(project, path.split('.'), value);
  return project;
}

/** Returns the stack with its warnings, or an error unless the error is about a value's format. */
function outcomeOf(project: unknown): string | undefined {
  try {
    return JSON.stringify(
      stackOf({ 'compose.yaml': JSON.stringify(project), a: 'A=1', b: 'B=2' }, { shell: { a: '1', b: '2' } }),
    );
  } catch (error) {
    if (!(error instanceof ComposeError) || error.message.includes('unknown key')) throw error;
    return /not supported|cannot build with/.test(error.message) ? error.message : undefined;
  }
}

describe("the keys of Compose's schema", () => {
  it('are all known, and each one changes the stack or is named in a warning or an error', function () {
    this.timeout(60_000);
    const withoutEffect = keys.filter((key) => {
      const project = projectFor(key);
      const before = outcomeOf(project);
      expect(before, key).to.include('"warnings":[]');
      return samples.every((sample) =>
        [before, undefined].includes(outcomeOf(put(project, key.split('.'), sample))),
      );
    });
    // These keys refer to other files. The loader's tests cover them.
    const loading = /^include\.|\.(extends|env_file)\./;
    expect(withoutEffect.filter((key) => !loading.test(key))).to.deep.equal([
      // Compose starts the same containers with and without these.
      'services.*.attach',
      'services.*.expose',
      'services.*.ports.[].app_protocol',
      'version',
    ]);
  });
});
