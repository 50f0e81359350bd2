/** A service's environment variables. A change is checked by the manager and shown before it is made. */
import type { ServiceSummary } from '#libs/api-client';
import { useLivePath } from '../../api/live.js';
import { api } from '../../api/session.js';
import { updateService, type ServiceSpec } from '../../api/updates.js';
import { Action } from '../../components/action.js';
import { ask, notifyFailure, type Question } from '../../components/dialog.js';
import { Empty, Missing, Section } from '../../components/parts.js';
import { Differences, Warnings } from '../../components/plan.js';
import { Table, TwoLines, type Column } from '../../components/table.js';
import { downtimeOf, splitVariable, variableIn, withVariable } from './changes.js';

type Variable = ReturnType<typeof splitVariable>;

const envOf = (spec: ServiceSpec): string[] => spec.TaskTemplate.ContainerSpec?.Env ?? [];

export function Variables({ service }: { service: ServiceSummary }) {
  const live = useLivePath<{ Spec: ServiceSpec }>(`/services/${service.id}`);
  if (live.data === undefined) return <Missing {...live} />;
  const rows = [
    ...new Map(
      envOf(live.data.Spec)
        .map(splitVariable)
        .map((each) => [each.name, each]),
    ).values(),
  ];
  const columns: Column<Variable>[] = [
    {
      title: 'Variable',
      cell: ({ name, value }) => (
        <TwoLines note={value || '(empty)'}>
          <code>{name}</code>
        </TwoLines>
      ),
    },
    {
      title: 'Actions',
      width: 76,
      class: 'row-actions',
      cell: (variable) => (
        <>
          <Action
            label="Change"
            icon="edit"
            needs="deployer"
            rowName={variable.name}
            run={() => edit(service, variable)}
          />
          <Action
            label="Remove"
            icon="stop"
            needs="deployer"
            rowName={variable.name}
            run={() => void review(service, variable.name, undefined).then(ask, notifyFailure)}
          />
        </>
      ),
    },
  ];
  const add = (
    <Action
      label="Add variable"
      icon="plus"
      needs="deployer"
      run={() => edit(service)}
      refusal={service.image === undefined && 'A plugin has no container.'}
    />
  );
  return (
    <Section title="Variables" actions={add}>
      {rows.length === 0 ? (
        <Empty icon="tag" title="The service sets no variables" />
      ) : (
        <Table label="Variables" columns={columns} rows={rows} keyOf={({ name }) => name} />
      )}
    </Section>
  );
}

function edit(service: ServiceSummary, variable?: Variable): void {
  ask({
    title: variable ? `Change ${variable.name}` : `Add a variable to ${service.name}`,
    text: 'You will see what changes before it is applied.',
    field: (
      <>
        {!variable && (
          <label class="field">
            Name
            <input name="name" required spellcheck={false} autocomplete="off" autocapitalize="off" />
          </label>
        )}
        <label class="field">
          Value
          <textarea
            name="value"
            rows={3}
            spellcheck={false}
            autocapitalize="off"
            defaultValue={variable?.value}
          />
        </label>
      </>
    ),
    confirm: 'Review',
    async run(value, valueOf) {
      const name = variable?.name ?? valueOf('name').trim();
      if (!variable && !/^[^\s=]+$/.test(name))
        throw new Error('a name cannot be empty, or contain spaces or "="');
      return review(service, name, value);
    },
  });
}

/** Without a value, the variable is removed. Throws if the cluster would refuse the change. */
async function review(service: ServiceSummary, name: string, value: string | undefined): Promise<Question> {
  const { Spec: spec } = await api.json<{ Spec: ServiceSpec }>('GET', `/services/${service.id}`);
  const before = variableIn(envOf(spec), name);
  if (before === value)
    throw new Error(value === undefined ? `${name} is not set` : `${name} already has this value`);
  const change = (each: ServiceSpec): void => {
    if (variableIn(envOf(each), name) !== before)
      throw new Error(`somebody else has just changed ${name}. Cancel, and look at its new value`);
    each.TaskTemplate.ContainerSpec!.Env = withVariable(envOf(each), name, value);
  };
  change(spec);
  const { objects, scheduled, fit } = await api.call('planServices', { body: { services: [{ ...spec }] } });
  const [refusal] = objects.flatMap(({ refusals }) => refusals);
  if (refusal) throw new Error(refusal.message);
  const { strategy } = await api.call('getRollout', { params: { service: service.id } });
  const isScheduled = scheduled.length > 0;
  const unplaced = fit?.services.find(({ fits }) => !fits);
  const warnings = [
    `The next deployment of ${service.stack ? `stack ${service.stack}` : 'this service from a file'} overwrites this change. To keep it, also make it in the Compose file.`,
    !isScheduled && downtimeOf(spec, service.runningTasks, strategy),
    unplaced && `The new tasks would not fit on the nodes: ${unplaced.reason}`,
    ...objects.flatMap((each) => each.warnings),
  ];
  return {
    title: `Update ${service.name}?`,
    text: isScheduled
      ? 'The change applies from the next run on.'
      : service.mode.endsWith('job')
        ? 'The job runs again from the start.'
        : 'Every task is replaced, following the service’s update settings.',
    field: (
      <>
        <Differences differences={[{ field: name, before, after: value }]} />
        <Warnings of={warnings} />
      </>
    ),
    confirm: 'Apply',
    run: () => updateService(service.id, change).then(() => `Updating ${service.name}`),
  };
}
