import { FeatureTable, type ObjectMeta } from '#libs/model';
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
  /** Set for a dashboard login's token, which is deleted at logout or when it expires. */
  isSession?: true;
}

export const tokenTable = new FeatureTable<Token, 'name' | 'hash'>({
  name: 'api-tokens/token',
  unique: { name: ({ name }) => name, hash: ({ hash }) => hash },
});

export function isExpired({ expiresAtMs }: Readonly<Token>, nowMs: number): boolean {
  return expiresAtMs !== undefined && expiresAtMs <= nowMs;
}
