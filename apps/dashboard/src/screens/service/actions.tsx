/** The actions on a service, for its page and for its table row. */
import type { ServiceSummary } from '#libs/api-client';
import { Action } from '../../components/action.js';
import { ask, askWhenPlanned, TextField } from '../../components/dialog.js';
import { counted, shortImage } from '../../format.js';
import { reviewUpdate } from './review.js';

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
      confirm: 'Review',
      run: (value) =>
        reviewUpdate(id, {
          title: `Scale ${name} to ${counted(Number(value), 'replica')}?`,
          confirm: 'Scale',
          isDestructive: Number(value) === 0,
          done: `Scaling ${name} to ${counted(Number(value), 'replica')}`,
          change: (spec) => (spec.Mode = { Replicated: { Replicas: Number(value) } }),
        }),
    });
  const refusal = isScheduled
    ? 'A scheduled job cannot be scaled.'
    : mode !== 'replicated' && `Only replicated services can be scaled, and this one is ${mode}.`;
  return <Action label="Scale" icon="scale" needs="operator" run={run} refusal={refusal} rowName={rowName} />;
}

export function RestartAction({ service: { id, name }, isScheduled, rowName }: Props) {
  const run = (): void =>
    askWhenPlanned(
      reviewUpdate(id, {
        title: `Restart ${name}?`,
        confirm: 'Restart',
        isDestructive: true,
        done: `Restarting ${name}`,
        change: ({ TaskTemplate }) => (TaskTemplate.ForceUpdate = (TaskTemplate.ForceUpdate ?? 0) + 1),
      }),
    );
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
      text: 'You will see what changes before it is applied.',
      field: <TextField label="Image" name="value" defaultValue={shortImage(image)} />,
      confirm: 'Review',
      run: (value) =>
        reviewUpdate(id, {
          title: `Update ${name}?`,
          confirm: 'Deploy',
          done: `Updating ${name}`,
          change: ({ TaskTemplate }) => (TaskTemplate.ContainerSpec!.Image = value.trim()),
        }),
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
