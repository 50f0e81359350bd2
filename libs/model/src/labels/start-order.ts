import { invalidArgument } from '../errors.js';
import { label, type LabelGroup } from './label.js';

const conditions = ['started', 'healthy', 'completed'] as const;
export type StartCondition = (typeof conditions)[number];

export interface Dependency {
  name: string;
  condition: StartCondition;
}

const dependenciesMax = 100;

export const startOrder = {
  title: 'Start order',
  page: '../deploy/start-order.md',
  labels: {
    dependencies: label({
      name: 'enxame.depends-on',
      summary:
        'Services that must be ready before this service starts. Each name can be followed by a condition: `started` (the default), `healthy` or `completed`. While this service has a running task, additional tasks start without waiting.',
      parse: parseDependencies,
      samples: ['db:healthy,migrate:completed', 'db'],
    }),
  },
} satisfies LabelGroup;

function parseDependencies(text: string): readonly Dependency[] {
  const entries = text.split(',').filter((entry) => entry.trim() !== '');
  if (entries.length > dependenciesMax)
    throw invalidArgument(`a service can have at most ${dependenciesMax} dependencies`);
  const dependencies: Dependency[] = [];
  for (const entry of entries) {
    const [name = '', word = 'started', ...rest] = entry.split(':').map((part) => part.trim());
    if (rest.length > 0 || !/^[a-z0-9][\w.-]{0,62}$/i.test(name))
      throw invalidArgument(
        'expected SERVICE[:CONDITION], separated by commas, such as db:healthy,migrate:completed',
      );
    const condition = conditions.find((each) => each === word);
    if (condition === undefined)
      throw invalidArgument(`the condition of ${name} must be started, healthy or completed`);
    dependencies.push({ name, condition });
  }
  return dependencies;
}

/** The name of the job that runs a service's `pre_start` hook. No label names it, because a restart must not wait for it. */
export const hookNameOf = (service: string, index = 0): string =>
  `${service}-pre-start${index === 0 ? '' : `-${index + 1}`}`;
