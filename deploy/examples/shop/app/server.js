import { createServer } from 'node:http';
import { sql } from './db.js';

const greeting = 'Welcome to the shop';

async function answer({ method, url }) {
  if (url === '/health') return [200, { ok: true }];
  if (url === '/orders' && method === 'POST') {
    const [order] = await sql`insert into orders default values returning id`;
    return [201, order];
  }
  if (url !== '/') return [404, { error: 'not found' }];
  const [counts] = await sql`select count(*)::int as orders, count(shipped_at)::int as shipped from orders`;
  return [200, { greeting, ...counts }];
}

const server = createServer(async (request, response) => {
  const [status, body] = await answer(request).catch((error) => {
    console.error(error);
    return [500, { error: 'internal error' }];
  });
  if (process.env.LOG_LEVEL === 'debug') console.log(request.method, request.url, status);
  // close() leaves a busy keep-alive connection open, and its client would go on using it until SIGKILL.
  if (!server.listening) response.setHeader('connection', 'close');
  response.writeHead(status, { 'content-type': 'application/json' }).end(`${JSON.stringify(body)}\n`);
}).listen(8000);

process.on('SIGTERM', () => server.close(() => sql.end()));
