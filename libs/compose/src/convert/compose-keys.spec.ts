import { expect } from 'chai';
import { readFileSync, writeFileSync } from 'node:fs';
import { ComposeError } from '../contract.js';
import { stackOf } from '../testing/example-project.js';
import { keyRows, rowOf, type KeyRow, type Meaning } from './keys.js';

const list = new URL('../../../../../libs/compose/src/convert/testdata/compose-keys.txt', import.meta.url);
const keys = readFileSync(list, 'utf8').match(/^\w.*/gm) ?? [];

/** Each key is tried with these until one has an effect. */
const samples: unknown[] = [
  ['b'],
  ['b=7'],
  { b: '7' },
  ...'77 true false 7s b /b 7g B'.split(' '),
  ...'queue skip'.split(' '),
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
  'services.*.post_start': [{ command: 'a' }],
  'services.*.pre_stop': [{ command: 'a' }],
  'services.*.gpus': [{}],
  'services.*.deploy.resources.reservations.devices': [{ capabilities: ['gpu'] }],
  ...Object.fromEntries(
    ['weight_device', 'device_read_bps', 'device_read_iops', 'device_write_bps', 'device_write_iops'].map(
      (key) => [`services.*.blkio_config.${key}`, [{ path: '/a' }]],
    ),
  ),
  jobs: { c: { image: 'c', triggers: { schedule: [{ cron: '@daily' }] } } },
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
      'services.*.deploy.resources.reservations.devices.[].capabilities',
      'services.*.expose',
      'services.*.gpus.[].capabilities',
      'services.*.ports.[].app_protocol',
      'services.*.volumes.[].bind.selinux',
      'version',
    ]);
  });

  it('each have a row in the table, which says truly whether they are ignored or refused', function () {
    this.timeout(60_000);
    const wrong = keys.filter((key) => {
      const { meaning } = rowOf(key.split('.').map((step) => (step === '[]' ? 0 : step))) ?? {};
      const outcomes = samples.flatMap(
        (sample) => outcomeOf(put(projectFor(key), key.split('.'), sample)) ?? [],
      );
      const isIgnored = outcomes.some((each) => each.includes('ignored: '));
      const isRefused = outcomes.some((each) => !each.startsWith('{'));
      const isTrue = {
        same: !isIgnored && !isRefused,
        different: true,
        ignored: isIgnored,
        refused: isRefused,
      };
      // The sample's file is ignored once it is external.
      return meaning === undefined || !(isTrue[meaning] || key.endsWith('.external.name'));
    });
    expect(wrong).to.deep.equal([]);
  });

  it('are listed in the manual', () => {
    const page = new URL('../../../../../docs/reference/compose.md', import.meta.url);
    const listed = (row: KeyRow): string =>
      row.keys
        .map(
          (key) => `\`${key.replace(/^service\./, '')}\`${key.startsWith('service.') ? '' : ' (top level)'}`,
        )
        .join(', ');
    const table = (title: string, meaning: Meaning, column: string): string[] => [
      `## ${title}\n\n| Key | ${column} |\n|---|---|`,
      ...keyRows.filter((row) => row.meaning === meaning).map((row) => `| ${listed(row)} | ${row.note} |`),
      '',
    ];
    const same = keyRows.filter(({ meaning }) => meaning === 'same').map(listed);
    const tables = [
      ...table('Different', 'different', 'On a cluster'),
      ...table('Ignored, with a warning', 'ignored', 'Why, or what to do'),
      ...table('Refused', 'refused', 'Why, or what to do'),
      `## The same\n\n${same.join('.\n\n')}.\n`,
    ].join('\n');
    const expected = readFileSync(page, 'utf8').replace(/^## Different[^]*/m, () => tables);
    if (process.env['ENXAME_REWRITE']) writeFileSync(page, expected);
    expect(readFileSync(page, 'utf8'), 'run this test with ENXAME_REWRITE=1').to.equal(expected);
  });
});
