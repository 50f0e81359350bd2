/** Refuses a change that would end a password, an allow list, backups or a standby without saying so. Pure. */
import {
  droppedGuards,
  guardedBy,
  invalidArgument,
  stackLabel,
  type ClusterView,
  type EnxameError,
  type Guard,
  type Objections,
  type RuleInput,
  type ServiceSpec,
} from '#libs/model';

export function* guardRule({ spec, before, isRollback }: RuleInput): Objections {
  if (before === undefined || isRollback) return;
  for (const guard of droppedGuards(before.spec, spec)) yield refusal(guard, before.spec);
}

/**
 * For a deployment, which may also remove a service and create it again, rename it, or give its site to another one.
 * `removed` names the services that it removes.
 */
export function inheritedGuardError(
  view: ClusterView,
  spec: ServiceSpec,
  removed: readonly string[],
): EnxameError | undefined {
  const own = removed.includes(spec.Name) ? undefined : view.serviceByName(spec.Name)?.spec;
  for (const { spec: other } of view.services.all()) {
    if (other === own || other.Labels?.[stackLabel] !== spec.Labels?.[stackLabel]) continue;
    const inherited = droppedGuards(other, spec).find(
      (guard) =>
        (guard.protects === 'sites' || removed.includes(other.Name)) &&
        guardedBy(guard, spec).some(
          (each) => guardedBy(guard, other).includes(each) && !(own && guardedBy(guard, own).includes(each)),
        ),
    );
    if (inherited !== undefined) return refusal(inherited, other);
  }
  return undefined;
}

function refusal({ label, off, title, protects }: Guard, from: ServiceSpec): EnxameError {
  const subject = protects === 'sites' ? 'the site' : 'the data';
  return invalidArgument(
    `${subject} of ${from.Name} would lose ${title} without the label ${label.name}. Keep the label (in a Compose file, under deploy.labels), or set ${label.name}=${off}`,
  );
}
