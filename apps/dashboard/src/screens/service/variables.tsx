/** A service's environment variables. A change is checked by the manager and shown before it is made. */
import type { ServiceSummary } from '#libs/api-client';
import { useLivePath } from '../../api/live.js';
import type { ServiceSpec } from '../../api/updates.js';
import { Action } from '../../components/action.js';
import { ask, askWhenPlanned, TextField, type Question } from '../../components/dialog.js';
import { Empty, Missing, Section } from '../../components/parts.js';
import { Table, TwoLines, type Column } from '../../components/table.js';
import { splitVariable, variableIn, withVariable } from './changes.js';
import { reviewUpdate } from './review.js';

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
            run={() => askWhenPlanned(review(service, variable.name, undefined))}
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
        {!variable && <TextField label="Name" name="name" />}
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

/** Without a value, the variable is removed. */
function review(
  { id, name: service }: ServiceSummary,
  name: string,
  value: string | undefined,
): Promise<Question> {
  let reviewed: { before: string | undefined } | undefined;
  return reviewUpdate(id, {
    title: `Update ${service}?`,
    confirm: 'Apply',
    done: `Updating ${service}`,
    change(spec) {
      const before = variableIn(envOf(spec), name);
      if (before !== (reviewed ??= { before }).before)
        throw new Error(`somebody else has just changed ${name}. Cancel, and look at its new value`);
      if (before === value)
        throw new Error(value === undefined ? `${name} is not set` : `${name} already has this value`);
      spec.TaskTemplate.ContainerSpec!.Env = withVariable(envOf(spec), name, value);
    },
  });
}
