import { readFileSync } from 'node:fs';
import postgres from 'postgres';

// The host and the user come from PGHOST and PGUSER.
export const sql = postgres({
  password: readFileSync('/run/secrets/db_password', 'utf8').trim(),
  onnotice: () => {},
});
