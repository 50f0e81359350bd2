/** Asks the cluster whether it would accept the whole plan, so that a refusal comes before the first change. */
import { features, hasPrivatePorts } from '#libs/model';
import type { ApiClient, Operations } from '#libs/api-client';
import { unexpectedWarnings, type Leftover, type Plan, type Position, type Warning } from '#libs/compose';
import { UserError } from '../user-error.js';
import { inComposeTerms } from './compose-advice.js';
import { unless } from './existing-data.js';

type DryRun = Operations['planServices']['response'];

export interface Admission {
  fit: DryRun['fit'];
  refusals: string[];
  warnings: Warning[];
}

export async function askForAdmission(api: ApiClient, plan: Plan, prunes: boolean): Promise<Admission> {
  const departed = prunes ? plan.leftovers.filter(({ kind }) => kind === 'service') : [];
  if (changingIn(plan).length === 0) return { fit: undefined, refusals: [], warnings: [] };
  await requirePrivatePorts(api, plan);
  const answer = await dryRun(api, plan, departed);
  const places = new Map<string, { at: Position; title: string }>([
    ...plan.services.map(
      ({ service: { at, key, spec } }) => [`service ${spec.Name}`, { at, title: key }] as const,
    ),
    ...plan.networks.map(({ at, spec }) => [`network ${spec.Name}`, { at, title: spec.Name }] as const),
    ...plan.payloads.map(({ payload }) => [`${payload.kind} ${payload.spec.Name}`, payload] as const),
  ]);
  const admission: Admission = { fit: answer.fit, refusals: [], warnings: [] };
  for (const { kind, name, refusals, warnings } of answer.objects) {
    const { at, title = name } = places.get(`${kind} ${name}`) ?? {};
    const about = (text: string): string => `${kind} ${title}: ${inComposeTerms(text)}`;
    admission.refusals.push(
      ...refusals.map(({ message }) => (at ? `${at.file}:${at.line}: ` : '') + about(message)),
    );
    if (at)
      admission.warnings.push(
        ...unexpectedWarnings(plan, name, warnings).map((text) => ({ ...at, message: about(text) })),
      );
  }
  return admission;
}

/** An older cluster would ignore the labels, and publish the ports to everybody. */
async function requirePrivatePorts(api: ApiClient, plan: Plan): Promise<void> {
  const limited = changingIn(plan).find(({ spec }) => hasPrivatePorts(spec));
  if (limited === undefined) return;
  const known = await unless(404, api.call('listFeatures'));
  if (!known?.items.some(({ name }) => name === 'private-ports'))
    throw new UserError(
      `the ports of ${limited.spec.Name} would be public: limiting them needs Enxame ${features['private-ports']} or newer on the cluster. Run "enxame upgrade"`,
    );
}

function changingIn({ services }: Plan): Plan['services'] {
  return services.filter(({ action, needsBuild }) => action !== 'unchanged' || needsBuild);
}

async function dryRun(
  api: ApiClient,
  plan: Plan,
  departed: readonly Leftover[],
): Promise<Omit<DryRun, 'scheduled'>> {
  const services = changingIn(plan).map(({ spec }) => ({ ...spec }));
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
  const answer = await unless(404, api.call('planServices', { body }));
  if (answer !== undefined) return answer;
  // Enxame 0.4.0 can check only labels and placement.
  const fit = await unless(
    404,
    api.call('checkPlacement', { body: { services, remove: departed.map(({ name }) => name) } }),
  );
  if (fit === undefined)
    throw new UserError(
      '"enxame deploy" needs Enxame 0.4.0 or newer on the cluster: run "enxame upgrade", or use "docker stack deploy"',
    );
  const objects = fit.services.flatMap(({ name, labelError: message }) =>
    message === undefined
      ? []
      : { kind: 'service' as const, name, refusals: [{ code: 'invalid-argument', message }], warnings: [] },
  );
  return { admitted: objects.length === 0, objects, fit };
}
