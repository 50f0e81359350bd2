/** Asks the cluster whether it would accept the whole plan, so that a rejection comes before the first change. */
import type { ApiClient, Operations } from '#libs/api-client';
import {
  mayChange,
  unexpectedWarnings,
  type Leftover,
  type Plan,
  type Position,
  type Warning,
} from '#libs/compose';
import { giversFirst } from '#libs/compose/changes';
import { inComposeTerms } from './compose-advice.js';

type DryRun = Operations['planServices']['response'];

export interface Admission {
  fit: DryRun['fit'];
  refusals: string[];
  warnings: Warning[];
}

export async function askForAdmission(api: ApiClient, plan: Plan, prunes: boolean): Promise<Admission> {
  const departed = prunes ? plan.leftovers.filter(({ kind }) => kind === 'service') : [];
  if (!plan.services.some(mayChange)) return { fit: undefined, refusals: [], warnings: [] };
  const answer = await dryRun(api, plan, departed);
  const places = new Map<string, { at: Position; title: string }>([
    ...plan.services.map(
      ({ service: { at, key, spec } }) => [`service ${spec.Name}`, { at, title: key }] as const,
    ),
    ...plan.networks.map(({ at, spec }) => [`network ${spec.Name}`, { at, title: spec.Name }] as const),
    ...plan.payloads.map(({ payload }) => [`${payload.kind} ${payload.spec.Name}`, payload] as const),
  ]);
  const admission: Admission = { fit: answer.fit, refusals: [], warnings: [] };
  for (const { kind, name, refusals, deploymentRefusal, warnings } of answer.objects) {
    const { at, title = name } = places.get(`${kind} ${name}`) ?? {};
    const about = (text: string): string => `${kind} ${title}: ${inComposeTerms(text)}`;
    admission.refusals.push(
      ...refusals
        .map(({ message }) => message)
        .concat(deploymentRefusal ?? [])
        .map((message) => (at ? `${at.file}:${at.line}: ` : '') + about(message)),
    );
    if (at)
      admission.warnings.push(
        ...unexpectedWarnings(plan, name, warnings).map((text) => ({ ...at, message: about(text) })),
      );
  }
  return admission;
}

function dryRun(api: ApiClient, plan: Plan, departed: readonly Leftover[]): Promise<DryRun> {
  const ordered = giversFirst(plan.services.filter(mayChange), ({ live, spec }) => ({
    before: live?.Spec,
    after: spec,
  }));
  const services = ordered.map(({ spec }) => ({ ...spec }));
  const first = departed.filter(({ isInTheWay }) => isInTheWay);
  const recreated = plan.services.flatMap(({ action, spec }) => (action === 'recreate' ? spec.Name : []));
  const payloads = (wanted: string) =>
    plan.payloads.flatMap(({ payload: { kind, spec } }) =>
      kind === wanted ? { Name: spec.Name, Labels: spec.Labels } : [],
    );
  const body = {
    services,
    remove: [...first.map(({ name }) => name), ...recreated],
    removeAfter: departed.filter((each) => !first.includes(each)).map(({ name }) => name),
    networks: plan.networks.map(({ spec }) => ({ ...spec, Scope: 'swarm' })),
    secrets: payloads('secret'),
    configs: payloads('config'),
  };
  return api.call('planServices', { body });
}
