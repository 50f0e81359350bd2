import { allPreviewsOf, FeatureTable, invalidArgument, type ObjectMeta } from '#libs/model';
import type { Role } from '../../api/routing/index.js';

export interface Token extends ObjectMeta {
  id: string;
  name: string;
  /** The token itself is never stored. */
  hash: string;
  role: Role;
  /** If absent, the token covers the whole cluster. */
  stacks?: string[];
  /** If absent, the token never expires. */
  expiresAtMs?: number;
  /** Set for a login's token, which is deleted at logout or when it expires. */
  isSession?: true;
  /** The IDs of the grants or trust rules that gave a login its rights. */
  grantedBy?: string[];
}

export const tokenTable = new FeatureTable<Token, 'name' | 'hash'>({
  name: 'api-tokens/token',
  unique: { name: ({ name }) => name, hash: ({ hash }) => hash },
});

export function isExpired({ expiresAtMs }: Readonly<Token>, nowMs: number): boolean {
  return expiresAtMs !== undefined && expiresAtMs <= nowMs;
}

/** Returns the stacks to store for a token, a grant or a trust rule. Undefined stands for the whole cluster. */
export function scopeOf({
  role,
  stacks,
  previewsOf,
}: {
  role: Role;
  stacks?: string[];
  previewsOf?: string[];
}): string[] | undefined {
  if (stacks === undefined && previewsOf === undefined) return undefined;
  const scope = [...new Set([...(stacks ?? []), ...(previewsOf ?? []).map(allPreviewsOf)])];
  if (scope.length === 0) throw invalidArgument('invalid stacks: list at least one stack, or omit the field');
  if (role === 'admin')
    throw invalidArgument('an admin token cannot be limited to stacks: use the deployer role');
  return scope;
}
