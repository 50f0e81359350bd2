import type { LiveService, LiveTask, Plan } from '#libs/compose';
import type { ServiceSpec, TaskState } from '#libs/model';
import { expect } from 'chai';
import { Rollout } from './rollout.js';
import type { StackClient } from './stack-client.js';
import type { Terminal } from './terminal.js';

async function warningsAfter(
  State: TaskState,
  more: Partial<ServiceSpec> = {},
  isScheduled = false,
): Promise<string> {
  const spec: ServiceSpec = {
    Name: 'shop_seed',
    TaskTemplate: {},
    Mode: { Replicated: { Replicas: 1 } },
    ...more,
  };
  const live: LiveService = { ID: 's', Version: { Index: 1 }, Spec: spec, isScheduled };
  const task: LiveTask = {
    ID: 't',
    ServiceID: 's',
    Spec: spec.TaskTemplate,
    DesiredState: 'shutdown',
    Status: { State },
  };
  const service = { key: 'seed', at: { file: 'compose.yaml', line: 3 }, spec, after: [] };
  const plan = { services: [{ action: 'unchanged', service, spec, live }] } as unknown as Plan;
  const warnings: string[] = [];
  const terminal = {
    warn: (text: string) => warnings.push(text),
    canRedraw: () => false,
    print: () => undefined,
  };
  await new Rollout({} as StackClient, plan, terminal as unknown as Terminal).run(
    { services: [live], tasks: [task] },
    0,
  );
  return warnings.join();
}

describe('watching a deployment', () => {
  it('names a service without "restart" that exits with code 0', async () => {
    expect(await warningsAfter('complete')).to.match(
      /^compose.yaml:3: service seed exited .* Set restart: "no"/,
    );
  });

  it('does not name a stopped task, a chosen policy, a job or a scheduled service', async () => {
    expect(await warningsAfter('shutdown')).to.equal('');
    expect(
      await warningsAfter('complete', { TaskTemplate: { RestartPolicy: { Condition: 'any' } } }),
    ).to.equal('');
    expect(await warningsAfter('complete', { Mode: { ReplicatedJob: {} } })).to.equal('');
    expect(await warningsAfter('complete', {}, true)).to.equal('');
  });
});
