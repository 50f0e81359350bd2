/**
 * Maps between an autoscaled service's replica count, which is stored outside its spec, and `Replicas` in the Docker
 * API. Pure.
 */
import {
  scaleRangeOf,
  shownServiceSpec,
  wantedReplicas,
  withinRange,
  type Change,
  type ScaleDecision,
  type Service,
  type ServiceSpec,
} from '#libs/model';
import { isDeepStrictEqual } from 'node:util';

const decisionsMax = 10;
const byHand = 'set by hand';

/** False if a user chose the current count, in the spec or by scaling. */
export function isScaledAutomatically({ scaleDecisions }: Readonly<Service>): boolean {
  return Boolean(scaleDecisions?.length) && scaleDecisions!.at(-1)!.cause !== 'user';
}

export function withDecision(
  service: Readonly<Service>,
  decision: Omit<ScaleDecision, 'from'>,
): ScaleDecision[] {
  const earlier = service.scaleDecisions ?? [];
  const from = earlier.at(-1)?.to ?? wantedReplicas(service) ?? 0;
  return [...earlier, { ...decision, from }].slice(-decisionsMax);
}

/**
 * The changes that give a service back the replicas that a narrower range has cut, when it returns to `restored`. Any
 * later decision has followed the load, and stays.
 */
export function restoredCount(service: Readonly<Service>, restored: ServiceSpec, nowMs: number): Change[] {
  const [range, last] = [scaleRangeOf(restored), service.scaleDecisions?.at(-1)];
  if (range === undefined || last?.cause !== 'range') return [];
  const to = withinRange(range, last.from);
  if (to <= last.to) return [];
  const scaleDecisions = withDecision(service, { to, reason: 'the replica range was restored', atMs: nowMs });
  return [{ op: 'patch', table: 'services', id: service.id, fields: { scaleDecisions } }];
}

export function withReplicas(spec: ServiceSpec, replicas: number | undefined): ServiceSpec {
  if (replicas === undefined || replicas === spec.Mode?.Replicated?.Replicas) return spec;
  return { ...spec, Mode: { Replicated: { Replicas: replicas } } };
}

export interface SplitUpdate {
  /** The spec to store. */
  spec: ServiceSpec;
  /**
   * The changes that set the count. They need no version check, because they follow the spec's change, which has one.
   */
  countChanges: Change[];
  /** Nothing but the count was sent. The spec, its history and the rollback target stay as they are. */
  isCountOnly?: boolean;
}

/**
 * Splits an update into spec and count. Clients send a count with every update: the docker CLI sends the count that it
 * read, and a stack deployment sends the count in its file. Only a count that differs from both is a request to scale.
 * With `isScaling`, the client is known not to be a stack deployment, so the file's count is a request too. `version`
 * is the version that the client read.
 */
export function splitUpdate(
  service: Readonly<Service>,
  sent: ServiceSpec,
  { version, nowMs, isScaling }: { version: number; nowMs: number; isScaling?: boolean },
): SplitUpdate {
  const patch = (scaleDecisions: ScaleDecision[] | undefined) =>
    ({ op: 'patch', table: 'services', id: service.id, fields: { scaleDecisions } }) as const;
  const count = sent.Mode?.Replicated?.Replicas;
  const range = scaleRangeOf(sent);
  if (scaleRangeOf(service.spec) === undefined)
    return { spec: sent, countChanges: service.scaleDecisions === undefined ? [] : [patch(undefined)] };
  // The count outlasts the update that ends autoscaling, because that update may be rolled back.
  if (count === undefined || range === undefined) return { spec: sent, countChanges: [] };
  const declared = service.spec.Mode?.Replicated?.Replicas;
  const shownEarlier = version < service.version ? service.scaleDecisions?.at(-1)?.from : undefined;
  const isRequest = ![isScaling ? undefined : declared, wantedReplicas(service), shownEarlier].includes(
    count,
  );
  const to = withinRange(range, count);
  const reason =
    to === count
      ? byHand
      : `${byHand} to ${count}, which is outside the replica range ${range.min}..${range.max}`;
  const change = patch(
    isRequest ? withDecision(service, { to, reason, cause: 'user', atMs: nowMs }) : service.scaleDecisions,
  );
  const rest = withReplicas(sent, declared);
  const isSame = isDeepStrictEqual(shownServiceSpec(rest), shownServiceSpec(service.spec));
  // Sending the same spec again is how a paused rollout is resumed.
  const resumes = !isRequest && service.updateStatus?.state.endsWith('paused') === true;
  return {
    spec: isRequest ? sent : rest,
    countChanges: isRequest ? [change] : [],
    isCountOnly: isSame && !resumes,
  };
}
