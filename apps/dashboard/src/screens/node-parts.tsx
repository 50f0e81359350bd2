/** A node's status, meters and actions, shared by the overview and the node screens. */
import type { Disk, NodeSummary, Usage } from '#libs/api-client';
import { useStats, useStatus } from '../api/cluster.js';
import { api } from '../api/session.js';
import { editNode, type NodeSpec } from '../api/updates.js';
import { Action } from '../components/action.js';
import { withCurrentPlan } from '../components/current-plan.js';
import { ask, askWhenPlanned, notify, notifyFailure, type Question } from '../components/dialog.js';
import { Badge, Meter } from '../components/parts.js';
import { shownPlan } from '../components/plan.js';
import { bytes, counted, labelPairs, number, parseLabels, sentence } from '../format.js';
import { labelDifferences, withDifferences } from './node-labels.js';

export interface NodeUsage {
  current?: Usage;
  disk?: Disk;
}

export function useNodeUsage(): (node: NodeSummary) => NodeUsage {
  const stats = useStats('nodes');
  const disks = new Map(useStatus().data?.disks.map((disk) => [disk.node, disk]));
  // Show no figures for a node that is down, because its last ones are out of date.
  return ({ id, name, state }) =>
    state === 'down' ? {} : { current: stats.get(id)?.current, disk: disks.get(name) };
}

export const roleOf = ({ leader, role }: NodeSummary): string => (leader ? 'Leader' : sentence(role));

export function NodeBadge({ node: { state, availability } }: { node: NodeSummary }) {
  if (state !== 'ready') return <Badge tone="bad" text={sentence(state)} />;
  return availability === 'active' ? (
    <Badge tone="good" text="Ready" />
  ) : (
    <Badge tone="warn" text={availability === 'drain' ? 'Drained' : 'Paused'} />
  );
}

export function NodeMeters({ node, usage: { current, disk } }: { node: NodeSummary; usage: NodeUsage }) {
  const used = disk ? disk.bytes - disk.freeBytes : 0;
  return (
    <div class="meters">
      <Meter
        label="CPU"
        share={current && current.cpus / node.cpus}
        text={`${number(current?.cpus ?? 0)} of ${counted(node.cpus, 'core')}`}
      />
      <Meter
        label="Memory"
        share={current && current.memoryBytes / node.memoryBytes}
        text={`${bytes(current?.memoryBytes ?? 0)} of ${bytes(node.memoryBytes)}`}
      />
      <Meter
        label="Disk"
        share={disk && used / disk.bytes}
        text={`${bytes(used)} of ${bytes(disk?.bytes ?? 0)}`}
      />
    </div>
  );
}

async function reviewLabels(
  { id, name, labels }: NodeSummary,
  edited: NodeSpec['Labels'],
): Promise<Question> {
  // Apply only what the user has edited, so that the other labels keep whatever value they have by now.
  const edits = labelDifferences(labels, edited);
  return withCurrentPlan({
    async read() {
      let before: NodeSpec['Labels'] = {};
      const { spec, save } = await editNode(id, (stored) => {
        before = stored.Labels ?? {};
        stored.Labels = withDifferences(before, edits);
      });
      const plan = await api.call('planNodeUpdate', { params: { node: id }, body: { labels: spec.Labels } });
      return { ...plan, differences: labelDifferences(before, spec.Labels), save };
    },
    show: (plan) => ({
      title: `Change the labels of ${name}?`,
      ...shownPlan(plan),
      confirm: 'Save',
      isDestructive: plan.warnings.length > 0,
    }),
    act: ({ save }) => save().then(() => `Saved the labels of ${name}`),
  });
}

export function NodeActions({ node, isRow }: { node: NodeSummary; isRow?: boolean }) {
  const { id, name, availability, labels } = node;
  const shared = { needs: 'admin', rowName: isRow ? name : undefined } as const;
  const setAvailability = (Availability: string): Promise<void> =>
    editNode(id, (spec) => Object.assign(spec, { Availability })).then(({ save }) => save());
  const drain = (): void =>
    askWhenPlanned(
      withCurrentPlan({
        read: () => api.call('planNodeUpdate', { params: { node: id }, body: { availability: 'drain' } }),
        show: (plan) => ({
          title: `Drain ${name}?`,
          ...shownPlan(plan),
          confirm: 'Drain',
          isDestructive: true,
        }),
        act: () => setAvailability('drain').then(() => `Draining ${name}`),
      }),
    );
  const activate = (): void =>
    void setAvailability('active').then(() => notify(`Activated ${name}`), notifyFailure);
  const editLabels = (): void =>
    ask({
      title: `Labels of ${name}`,
      text: 'You will see what changes before it is applied.',
      field: (
        <label class="field">
          One KEY=VALUE per line
          <textarea
            name="value"
            rows={6}
            spellcheck={false}
            placeholder="zone=eu-1"
            defaultValue={labelPairs(labels).join('\n')}
          />
        </label>
      ),
      confirm: 'Review',
      run: async (text) => reviewLabels(node, parseLabels(text)),
    });
  const isMultiline = Object.entries(labels)
    .flat()
    .some((text) => text.includes('\n'));
  return (
    <>
      <Action
        {...shared}
        label="Labels"
        icon="tag"
        run={editLabels}
        refusal={isMultiline && 'Multi-line labels cannot be edited here. Use "docker node update".'}
      />
      {availability === 'active' ? (
        <Action {...shared} label="Drain" icon="drain" run={drain} />
      ) : (
        <Action {...shared} label="Activate" icon="play" run={activate} />
      )}
    </>
  );
}
