import { FeatureTable, type ObjectMeta } from '#libs/model';
import type { Role } from '../api/routing/index.js';

export interface Token extends ObjectMeta {
  id: string;
  name: string;
  /** The token itself is never stored. */
  hash: string;
  role: Role;
  /** Absent: the whole cluster. */
  stacks?: string[];
  /** Absent: never. */
  expiresAtMs?: number;
  /** Made for a dashboard login. It is deleted at logout, or once it has expired. */
  isSession?: true;
}

export const tokenTable = new FeatureTable<Token, 'name' | 'hash'>({
  name: 'api-tokens/token',
  unique: { name: ({ name }) => name, hash: ({ hash }) => hash },
});

export function isExpired({ expiresAtMs }: Readonly<Token>, nowMs: number): boolean {
  return expiresAtMs !== undefined && expiresAtMs <= nowMs;
}
