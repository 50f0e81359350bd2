/** The dialog that shows the server's plan for a change to a service, and then makes the change. */
import { api } from '../../api/session.js';
import { editService, type ServiceSpec } from '../../api/updates.js';
import { withCurrentPlan } from '../../components/current-plan.js';
import type { Question } from '../../components/dialog.js';
import { shownPlan } from '../../components/plan.js';

interface Review extends Pick<Question, 'title' | 'confirm' | 'isDestructive'> {
  /** Called for the plan, and again on confirmation, each time with the spec that the service has then. */
  change(spec: ServiceSpec): void;
  /** The message after the update. */
  done: string;
}

/** Throws if the cluster would refuse the change. */
export function reviewUpdate(id: string, { change, done, ...question }: Review): Promise<Question> {
  return withCurrentPlan({
    async read() {
      const { spec, save } = await editService(id, change);
      const plan = await api.call('planServiceUpdate', {
        params: { service: id },
        body: { spec: { ...spec } },
      });
      // Compare the effects too on confirmation, because a change of the replica count shows only there.
      return { ...plan, reviewed: plan.effects, save };
    },
    show: (plan) => ({ ...question, ...shownPlan(plan) }),
    act: ({ save }) => save().then(() => done),
  });
}
