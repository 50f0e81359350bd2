import { setTimeout as sleep } from 'node:timers/promises';
import { sql } from './db.js';

let isStopping = false;
process.on('SIGTERM', () => (isStopping = true));

while (!isStopping) {
  const shipped = await sql`update orders set shipped_at = now() where shipped_at is null returning id`;
  for (const { id } of shipped) console.log(`shipped order ${id}`);
  await sleep(1000);
}
await sql.end();
