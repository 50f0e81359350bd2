/** What the CLI and a manager agree on for a login through a provider. */
import { hash } from 'node:crypto';

export const loginPaths = {
  info: '/login/info',
  /** Takes a job's token or a laptop's secret, and returns an API token. */
  exchange: '/login/exchange',
  dashboard: '/login/dashboard',
  laptop: '/login/code',
} as const;

export interface LoginInfo {
  /** Where people log in. Absent without a provider. */
  host?: string | undefined;
  /** What a job's token must be issued for. */
  audience: string;
  caFingerprint: string;
}

/** Leaves out I, O, 0 and 1, which people confuse. */
const alphabet = 'ABCDEFGHJKLMNPQRSTUVWXYZ23456789';

/** The code that a person enters. Only the laptop that knows the secret can then fetch the token. */
export const laptopCodeOf = (secret: string): string =>
  Array.from(
    hash('sha256', secret, 'buffer').subarray(0, 12),
    (byte) => alphabet[byte % alphabet.length],
  ).join('');
