/** The consequences that the plan of an undo shows, in the words of the plan of `enxame deploy`. Pure. */
import { consequencesOfChange, takeoverConsequences } from '#libs/compose/changes';
import { isWanted, type ClusterView } from '#libs/model';
import { isScheduled } from '#libs/orchestrator';
import type { NewDeployment } from './deployment-table.js';

export function consequenceNotes(view: ClusterView, { steps, content, changes }: NewDeployment): string[] {
  const all = content.services.map(({ spec }) => ({
    before: view.serviceByName(spec.Name)?.spec,
    after: spec,
  }));
  return steps.flatMap(({ kind, name, action }) => {
    const live = view.serviceByName(name);
    const after = content.services.find(({ spec }) => spec.Name === name)?.spec;
    if (kind !== 'service' || (action !== 'update' && action !== 'recreate') || !live || !after) return [];
    const slots = new Set(
      view.tasksOfService(live.id).flatMap((task) => (isWanted(task) ? task.slot || task.nodeId : [])),
    );
    const own = consequencesOfChange({
      before: live.spec,
      after,
      differences: changes.find((each) => each.name === name)?.differences ?? [],
      tasks: isScheduled(view, live) ? 0 : slots.size,
      isRecreated: action === 'recreate',
    });
    return [...own, ...takeoverConsequences({ before: live.spec, after }, all)].map(
      (text) => `Service ${name}${text.startsWith('its ') ? ':' : ''} ${text}.`,
    );
  });
}
