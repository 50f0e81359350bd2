/** The actions on a service, for its page and for its table row. */
import type { ServiceSummary } from '#libs/api-client';
import { useLive, useLivePath } from '../../api/live.js';
import { updateService, type ServiceSpec } from '../../api/updates.js';
import { Action } from '../../components/action.js';
import { ask } from '../../components/dialog.js';
import { Warnings } from '../../components/plan.js';
import { counted, shortImage } from '../../format.js';
import { downtimeOf } from './changes.js';

interface Props {
  service: ServiceSummary;
  isScheduled?: boolean;
  rowName?: string;
}

export function ScaleAction({
  service: { id, name, mode, desiredTasks, runningTasks, isAutoscaled },
  isScheduled,
  rowName,
}: Props) {
  const run = (): void =>
    ask({
      title: `Scale ${name}`,
      text: `${counted(runningTasks, 'task')} running now. ${isAutoscaled ? 'The autoscaler may change the number again.' : 'Zero stops the service.'}`,
      field: (
        <label class="field">
          Replicas
          <input name="value" type="number" required min={0} step={1} defaultValue={String(desiredTasks)} />
        </label>
      ),
      confirm: 'Scale',
      async run(value) {
        await updateService(id, (spec) => (spec.Mode = { Replicated: { Replicas: Number(value) } }));
        return `Scaling ${name} to ${counted(Number(value), 'replica')}`;
      },
    });
  const refusal = isScheduled
    ? 'A scheduled job cannot be scaled.'
    : mode !== 'replicated' && `Only replicated services can be scaled, and this one is ${mode}.`;
  return <Action label="Scale" icon="scale" needs="operator" run={run} refusal={refusal} rowName={rowName} />;
}

function Downtime({ service: { id, runningTasks } }: Props) {
  const spec = useLivePath<{ Spec: ServiceSpec }>(`/services/${id}`).data?.Spec;
  const rollout = useLive('getRollout', { params: { service: id } }).data;
  return <Warnings of={[spec && rollout && downtimeOf(spec, runningTasks, rollout.strategy)]} />;
}

export function RestartAction({ service, isScheduled, rowName }: Props) {
  const { id, name, mode } = service;
  const run = (): void =>
    ask({
      title: `Restart ${name}?`,
      text: mode.endsWith('job')
        ? 'The job runs again from the start.'
        : 'Every task is replaced by a new one, following the service’s update settings.',
      field: <Downtime service={service} />,
      confirm: 'Restart',
      isDestructive: true,
      async run() {
        await updateService(
          id,
          ({ TaskTemplate }) => (TaskTemplate.ForceUpdate = (TaskTemplate.ForceUpdate ?? 0) + 1),
        );
        return `Restarting ${name}`;
      },
    });
  return (
    <Action
      label="Restart"
      icon="restart"
      needs="operator"
      run={run}
      refusal={isScheduled && 'A scheduled job cannot be restarted. Use “Run now”.'}
      rowName={rowName}
    />
  );
}

export function ChangeImageAction({ service: { id, name, image } }: Props) {
  const run = (): void =>
    ask({
      title: `Change the image of ${name}`,
      text: 'This starts a rollout. If you later deploy from a compose file, the image in that file replaces this one.',
      field: (
        <label class="field">
          Image
          <input
            name="value"
            required
            spellcheck={false}
            autocomplete="off"
            defaultValue={shortImage(image)}
          />
        </label>
      ),
      confirm: 'Deploy',
      async run(value) {
        await updateService(id, ({ TaskTemplate }) => (TaskTemplate.ContainerSpec!.Image = value.trim()));
        return `Updating ${name}`;
      },
    });
  return (
    <Action
      label="Change image"
      icon="image"
      needs="deployer"
      run={run}
      refusal={image === undefined && 'A plugin has no image.'}
    />
  );
}
