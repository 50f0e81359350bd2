/** The policies for previews, and the previews themselves. The leader loads this file before NestJS. */
import {
  allPreviewsOf,
  FeatureTable,
  type ClusterView,
  type ObjectMeta,
  type PreviewAllowance,
  type PreviewRules,
} from '#libs/model';
import type { NodeReference } from '#libs/orchestrator';
import type { DeployedService } from '../deployments/deployment-table.js';

/** The part of a policy that each preview keeps. */
export interface PreviewTerms {
  domain: string;
  /** The stack whose volumes are copied. */
  dataFrom?: string | undefined;
  memoryBytes: number;
  allows: PreviewAllowance[];
  login?: string | undefined;
  /** The branch must have a scrub. */
  requiresScrub: boolean;
  /** The cluster's own scrub. `volumes` are keys, and the only ones that are copied. */
  scrub?: { image: string; command: string; volumes: string[] } | undefined;
}

export interface PreviewPolicy extends ObjectMeta {
  /** The project's name. */
  id: string;
  previewsMax: number;
  terms: PreviewTerms;
}

export const previewPolicies = new FeatureTable<PreviewPolicy>({ name: 'previews/policy' });

/** Only an `open` preview accepts changes, and only then can its token reach it. `failed`: its data could not be prepared. */
export const previewStates = ['open', 'filling', 'failed', 'removing'] as const;

export interface Preview extends ObjectMeta {
  /** The name of its stack. It owns every name that begins with this and `_`. */
  id: string;
  project: string;
  name: string;
  terms: PreviewTerms;
  author: string;
  password: string;
  expiresAtMs: number;
  state: (typeof previewStates)[number];
  /** What the leader is doing or waiting for, or why it has failed. */
  text?: string | undefined;
  /** A node that is down holds the work up. */
  awaitsNode?: true | undefined;
  /** The keys of the volumes that the branch wants copied. */
  volumes: string[];
  /** Absent until the data has been prepared. */
  data?:
    | { takenAtMs: number; copies: { volume: string; node: NodeReference; sizeBytes: number }[] }
    | undefined;
  /** During a reset: what to deploy again afterwards. */
  release?: DeployedService[] | undefined;
}

export const previews = new FeatureTable<Preview, never, 'project'>({
  name: 'previews/preview',
  indexes: { project: ({ project }) => project },
  events: { type: 'preview', attributes: ({ id, state }) => ({ name: id, state }) },
});

export const rulesOf = ({ id, name, terms }: Pick<Preview, 'id' | 'name' | 'terms'>): PreviewRules => ({
  stack: id,
  name,
  ...terms,
});

export const owns = ({ id }: Pick<Preview, 'id'>, name = ''): boolean => name.startsWith(`${id}_`);

/** The cluster's own scrub, and the network that it is alone on. */
export const scrubNameOf = ({ id }: Pick<Preview, 'id'>): string => `${id}_preview-scrub`;

/** A token's stacks, with the previews that it can reach now. */
export function withOpenPreviews(view: ClusterView, stacks: readonly string[]): readonly string[] {
  if (!stacks.some((stack) => stack.endsWith('*'))) return stacks;
  const reached = [...previews.rows(view).all()].filter(
    ({ project, state }) => state === 'open' && stacks.includes(allPreviewsOf(project)),
  );
  return [...stacks, ...reached.map(({ id }) => id)];
}

export function isSilentPreview(view: ClusterView, stack = ''): boolean {
  return previews.rows(view).get(stack)?.terms.allows.includes('alerts') === false;
}
