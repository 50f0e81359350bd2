/** What the user reads at the end of a deployment. */
import type { ApiClient, Operations } from '#libs/api-client';
import { hasRoute } from '#libs/compose';
import { describeError } from '#libs/model';
import { whyLines } from '../why/why.js';
import { inComposeTerms } from './compose-advice.js';
import type { Outcome } from './rollout.js';
import type { Terminal } from './terminal.js';

export async function printSuccess(
  api: ApiClient,
  name: string,
  outcomes: readonly Outcome[],
  terminal: Terminal,
): Promise<void> {
  const hasRoutes = outcomes.some(({ plan }) => hasRoute(plan.spec));
  const { items = [] } = hasRoutes ? await api.call('listRoutes') : {};
  const routes = items.filter(({ stack }) => stack === name);
  for (const { service, errors } of routes)
    for (const error of errors) terminal.warn(`route of ${service}: ${error}`);
  const urls = new Set(
    routes.flatMap(({ urls, state }) => (state === 'closed' || state === 'refused' ? [] : urls)),
  );
  terminal.print(`${name} is up${urls.size > 0 ? `: ${[...urls].join(' ')}` : ''}`);
}

/** The causes with their log lines, then what became of each service. */
export async function printFailure(
  api: ApiClient,
  outcomes: readonly Outcome[],
  terminal: Terminal,
): Promise<void> {
  for (const { plan, phase, text } of outcomes) {
    if (phase === 'refused') terminal.print('', inComposeTerms(text));
    if (!['failing', 'failed', 'rolled-back', 'waiting'].includes(phase)) continue;
    const lines = await api.call('explainService', { params: { id: plan.spec.Name } }).then(
      (answer) =>
        answer.asDeclared ? [] : whyLines({ ...answer, causes: answer.causes.map(withComposeAdvice) }),
      (error: unknown) => [`No details: ${describeError(error)}`],
    );
    terminal.print(
      '',
      `${plan.service.key}: ${inComposeTerms(text)}`,
      ...lines.filter(Boolean).map((line) => `  ${line}`),
    );
  }
  const group = (title: string, belongs: (outcome: Outcome) => boolean): string[] => {
    const keys = outcomes.filter(belongs).map(({ plan }) => plan.service.key);
    return keys.length === 0 ? [] : [`${title}: ${keys.join(', ')}`];
  };
  terminal.print(
    '',
    ...group('Failed', ({ phase }) => ['failing', 'failed', 'refused'].includes(phase)),
    ...group('Rolled back to the previous version', ({ phase }) => phase === 'rolled-back'),
    ...group(
      'Still in progress when --timeout expired',
      ({ phase }) => phase === 'waiting' || phase === 'ready',
    ),
    ...group(
      'Left as they were',
      ({ phase, plan }) => phase === 'queued' && plan.action !== 'unchanged' && plan.live !== undefined,
    ),
    ...group('Not created', ({ phase, plan }) => phase === 'queued' && plan.live === undefined),
    ...group('Deployed', ({ phase, plan }) => phase === 'done' && plan.action !== 'unchanged'),
  );
}

type Cause = Operations['explainService']['response']['causes'][number];

function withComposeAdvice(cause: Cause): Cause {
  const suggestions = cause.suggestions.map(({ text, command }) => ({
    text: inComposeTerms(text),
    command: command && inComposeTerms(command),
  }));
  return { ...cause, message: inComposeTerms(cause.message), suggestions };
}
