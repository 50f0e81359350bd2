/** The keys whose meaning in Compose takes more than a field of a service's spec. */
import { hooksIn, hostConfigLabel, type ContainerSpec } from '#libs/model';
import { expandTemplate, type TemplateContext } from '#libs/template';
import { expect } from 'chai';
import fc from 'fast-check';
import { stackOf, warningsOf, withWeb, type Files, type Options } from '../testing/example-project.js';
import type { SecretCommand } from './stack.js';

const containerOf = (files: Files, options?: Options): ContainerSpec =>
  stackOf(files, options).services[0]!.spec.TaskTemplate.ContainerSpec!;
const context = {
  service: { id: 'i', name: 'shop_web', labels: {} },
  node: {},
  task: { slot: '2' },
} as TemplateContext;
const variablesOf = ({ Env = [] }: ContainerSpec): string[] =>
  Env.map((each) => expandTemplate(each, context));
const texts = fc
  .array(
    fc.constantFrom(
      '{',
      '{{',
      '}}',
      '"',
      '\\',
      '`',
      '.Name',
      '.Container.Service.Name',
      '- ',
      ' ',
      'é',
      '\n',
      '$',
    ),
  )
  .map((parts) => `a${parts.join('')}`);

describe('a variable', () => {
  const withValue = (text: string): string =>
    withWeb(`environment: {A: ${JSON.stringify(text.replaceAll('$', '$$$$'))}}`);

  it('reaches the program unchanged', () => {
    fc.assert(
      fc.property(
        texts,
        (text) => void expect(variablesOf(containerOf(withValue(text)))).to.deep.equal([`A=${text}`]),
      ),
      { seed: 1 },
    );
  });

  it("is a template if it uses Swarm's placeholders", () => {
    expect(variablesOf(containerOf(withValue('{{.Service.Name}}-{{ .Task.Slot }}')))).to.deep.equal([
      'A=shop_web-2',
    ]);
  });
});

describe('a secret from a command', () => {
  const project = (keys: string, secret = 'x-command: pass show "a b"'): string =>
    withWeb(keys, `secrets:\n  key: {${secret}}\n  unused: {x-command: "false"}`);

  it('is asked for only if it is used, in either spelling', () => {
    for (const secret of [
      undefined,
      'x-command: [pass, show, a b]',
      'driver: exec, driver_opts: {command: pass show "a b"}',
    ]) {
      const asked: SecretCommand[] = [];
      const outputOf = (command: SecretCommand) => Buffer.from(String(asked.push(command)));
      const stack = stackOf(project('secrets: [key]', secret), { outputOf });
      expect(asked).to.deep.equal([
        {
          key: 'key',
          argv: ['pass', 'show', 'a b'],
          directory: '/home/shop',
          at: { file: 'compose.yaml', line: 6 },
        },
      ]);
      expect([stack.payloads.map(({ spec }) => atob(spec.Data)), stack.warnings]).to.deep.equal([['1'], []]);
    }
  });

  it('is never interpolated or expanded in a variable', () => {
    const property = fc.property(texts, (text) => {
      const secret = `${text}\${HOME}{{.Task.Slot}}`;
      const container = containerOf(project('environment: {A: "secret://key"}'), {
        outputOf: () => Buffer.from(secret),
      });
      expect(variablesOf(container)).to.deep.equal([`A=${secret}`]);
    });
    fc.assert(property, { seed: 1 });
  });

  it('is refused in a variable if it is binary, external or unknown', () => {
    const convert = (name: string, secret?: string) => () =>
      stackOf(project(`environment: {A: "secret://${name}"}`, secret), { outputOf: () => Buffer.of(0xff) });
    expect(convert('key')).to.throw('secret key is not text');
    expect(convert('key', 'external: true')).to.throw('is external');
    expect(convert('kye')).to.throw('secret "kye" is not defined');
  });
});

describe('a pre_start hook', () => {
  const service =
    'entrypoint: [with-secrets]\ncommand: serve\nuser: a\nenvironment: {A: "1", B: "1"}\nvolumes: ["data:/data:ro", "./a.conf:/a.conf:ro"]\ndomainname: a';
  const stackWith = (hook: string) =>
    stackOf({
      'compose.yaml': withWeb(`${service}\npre_start:\n  - ${hook}`, 'volumes: {data: }'),
      'a.conf': 'a',
      'hook.env': 'C=3',
    });

  it('is its service, with its own keys merged over it', () => {
    const stack = stackWith(
      '{command: migrate, user: b, environment: [B=2], env_file: hook.env, volumes: ["data:/data"]}',
    );
    const [hook, web] = stack.services.map(({ spec }) => spec.TaskTemplate.ContainerSpec!);
    expect(hook).to.deep.include({
      Command: ['with-secrets'],
      Args: ['migrate'],
      User: 'b',
      Env: ['A=1', 'B=2', 'C=3'],
      Configs: web!.Configs,
    });
    expect([hook, web].map((each) => each!.Mounts![0]!.ReadOnly)).to.deep.equal([undefined, true]);
    expect(warningsOf(stack)).to.have.length(1);
  });

  it('shares the GPUs that its service reserves', () => {
    const { services } = stackOf(withWeb('gpus: [{count: 2}]\npre_start: [{command: migrate}]'));
    const [hook, web] = services.map(({ spec }) => spec.TaskTemplate);
    expect([hook, web].map((each) => each!.Resources?.Reservations?.GenericResources?.length)).to.deep.equal([
      undefined,
      1,
    ]);
    expect(hook!.ContainerSpec!.Labels![hostConfigLabel]).to.include('"Count":-1');
  });

  it("can drop what it inherits, and never has the service's command", () => {
    const hook = stackWith('{entrypoint: !reset null, volumes: !override []}').services[0]!.spec.TaskTemplate
      .ContainerSpec;
    expect(hook).not.to.have.any.keys('Command', 'Args', 'Mounts', 'Configs');
  });
});

describe('post_start and pre_stop', () => {
  it('reach the node as they are written', () => {
    const { Env } = containerOf(
      withWeb(
        'post_start: [{command: "echo {{{a}}}", user: root, environment: [A=1, HOME]}]\npre_stop: [{command: [quit], working_dir: /a}]',
      ),
      { shell: { HOME: '/h' } },
    );
    expect(Env!.join()).not.to.include('{{');
    expect([hooksIn(Env, 'postStart'), hooksIn(Env, 'preStop')]).to.deep.equal([
      [{ command: ['echo', '{{{a}}}'], user: 'root', environment: ['A=1', 'HOME=/h'] }],
      [{ command: ['quit'], workingDir: '/a' }],
    ]);
  });
});

describe('a top-level job', () => {
  const stackWith = (keys: string, web = '') =>
    stackOf(withWeb(web, `jobs:\n  report: {image: app, ${keys}}`));
  const scheduleOf = (triggers: string) => {
    const { Labels = {}, Mode } = stackWith(`triggers: ${triggers}`).services[1]!.spec;
    return [Labels['enxame.cron'], Labels['enxame.cron.timezone'], Mode?.Replicated?.Replicas];
  };

  it('runs only on its schedule, or by hand', () => {
    expect(scheduleOf('{schedule: ["0 4 * * *"]}')).to.deep.equal(['0 4 * * *', undefined, 0]);
    expect(
      scheduleOf(
        '{schedule: [{cron: "@daily", timezone: Asia/Tokyo, concurrency: forbid, missed_fires: one}]}',
      ),
    ).to.deep.equal(['@daily', 'Asia/Tokyo', 0]);
    expect(scheduleOf('{manual: true}')).to.deep.equal(['@manual', undefined, 0]);
  });

  it('is refused with what a cluster cannot do', () => {
    expect(() => scheduleOf('{schedule: ["@daily", "@hourly"]}')).to.throw(
      'jobs.report.triggers.schedule[1]: several schedules',
    );
    expect(() => scheduleOf('{schedule: [{cron: "@daily", concurrency: queue}]}')).to.throw(
      'queue is not supported',
    );
    expect(() => stackWith('', 'depends_on: [report]')).to.throw('depending on the job "report"');
    expect(() => stackOf(withWeb('', 'jobs: {web: {image: a}}'))).to.throw('both a service and a job');
  });
});

describe('a request for GPUs', () => {
  const reservation = (device: string): string =>
    `deploy: {resources: {reservations: {devices: [${device}]}}}`;
  const all = { Count: -1, Capabilities: [['gpu']] };
  for (const [keys, shared, reserved] of [
    ['gpus: all', [all], undefined],
    [reservation('{capabilities: [gpu]}'), [all], undefined],
    [reservation('{driver: nvidia, count: 2, capabilities: [gpu, video]}'), undefined, 2],
    [
      reservation('{driver: nvidia, device_ids: ["1"], capabilities: [gpu]}'),
      [{ Driver: 'nvidia', DeviceIDs: ['1'], Capabilities: [['gpu']] }],
      undefined,
    ],
    [
      'devices: [nvidia.com/gpu=all, "nvidia.com/gpu=0:1"]',
      [{ Driver: 'cdi', DeviceIDs: ['nvidia.com/gpu=all', 'nvidia.com/gpu=0:1'] }],
      undefined,
    ],
  ] as const)
    it(`is ${reserved ? 'reserved' : 'shared'} with ${keys}`, () => {
      const { ContainerSpec, Resources } = stackOf(withWeb(keys)).services[0]!.spec.TaskTemplate;
      const settings = JSON.parse(ContainerSpec!.Labels![hostConfigLabel] ?? '{}') as {
        DeviceRequests?: unknown;
      };
      expect([
        settings.DeviceRequests,
        Resources?.Reservations?.GenericResources?.[0]?.DiscreteResourceSpec?.Value,
      ]).to.deep.equal([shared, reserved]);
    });
});
