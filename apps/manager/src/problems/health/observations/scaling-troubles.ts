/** Finds autoscalers that are at their limit or cannot read their metric. Pure. */
import {
  memoized,
  scaleRangeOf,
  serviceLabels,
  type ClusterView,
  type Service,
  type ServiceId,
  type ServiceSpec,
} from '#libs/model';
import type { Verdict } from '#libs/orchestrator';
import { aboutService, problem, type Found, type Identified } from '#libs/status';

/** Load comes in bursts, so a problem must last this long to be reported, and be gone this long to be cleared. */
const steadyMs = 25_000;

const autoscaled = memoized((services: ClusterView['services']) =>
  [...services.all()].filter(({ spec }) => scaleRangeOf(spec) !== undefined),
);

interface Trouble {
  found: Identified;
  spec: ServiceSpec;
  firstAtMs: number;
  lastAtMs: number;
}

const hasLasted = ({ firstAtMs, lastAtMs }: Trouble): boolean => lastAtMs - firstAtMs >= steadyMs;

export class ScalingTroubles {
  readonly #verdictOf: (id: ServiceId) => Verdict | undefined;
  #troubles = new Map<ServiceId, Trouble>();

  constructor(verdictOf: (id: ServiceId) => Verdict | undefined) {
    this.#verdictOf = verdictOf;
  }

  /** Call at least every 10 s. */
  findings(view: ClusterView, nowMs: number): Identified[] {
    const before = this.#troubles;
    this.#troubles = new Map();
    for (const { id, spec } of autoscaled(view.services)) {
      const [known, verdict] = [before.get(id), this.#verdictOf(id)];
      const found = verdict && troubleOf(spec, verdict);
      if (found)
        this.#troubles.set(id, {
          found: aboutService('autoscaling', spec.Name, found),
          spec,
          firstAtMs: known?.firstAtMs ?? nowMs,
          lastAtMs: nowMs,
        });
      else if (known?.spec === spec && hasLasted(known) && nowMs - known.lastAtMs < steadyMs)
        this.#troubles.set(id, known);
    }
    return [...this.#troubles.values()].filter(hasLasted).map(({ found }) => found);
  }

  isUnsure({ id, spec }: Readonly<Service>, leadsForMs: number): boolean {
    return scaleRangeOf(spec) !== undefined && (this.#troubles.has(id) || leadsForMs < 2 * steadyMs);
  }
}

function troubleOf(spec: ServiceSpec, { replicas, readings }: Verdict): Found | undefined {
  const { Name: name } = spec;
  const { min, max } = scaleRangeOf(spec)!;
  const unread = readings.find(({ isUnreadable }) => isUnreadable);
  if (unread !== undefined)
    return problem(
      `The autoscaler of service ${name} cannot read its metric: ${unread.missing}`,
      `enxame logs ${name} --tail 20`,
    );
  const high = readings.find((reading) => reading.replicas > max);
  // A range such as 0..1 is meant for scaling to zero, not for adding replicas under load.
  if (high === undefined || replicas < max || max <= Math.max(min, 1)) return undefined;
  return problem(
    `Service ${name} is at its limit of ${max} replicas, but its load calls for ${high.replicas}: ${high.text}.`,
    `docker service update --label-add ${serviceLabels.scale.range.name}=${min}..${Math.min(high.replicas, 2 * max)} ${name}   # allow more replicas`,
  );
}
