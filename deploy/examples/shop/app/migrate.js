import { readdirSync } from 'node:fs';
import { sql } from './db.js';

await sql`create table if not exists migrations (name text primary key)`;
for (const name of readdirSync('migrations').sort()) {
  try {
    await sql.begin(async (transaction) => {
      const { count } = await transaction`insert into migrations values (${name}) on conflict do nothing`;
      if (count === 0) return;
      await transaction.file(`migrations/${name}`);
      console.log(`applied ${name}`);
    });
  } catch (error) {
    console.error(`${name}: ${error.message}`);
    process.exit(1);
  }
}
await sql.end();
