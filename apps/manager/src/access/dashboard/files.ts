/** Serves the dashboard's files. They hold nothing about the cluster, so they need neither a token nor quorum. */
import type { Exchange } from '#libs/docker-api';
import { EnxameError } from '#libs/model';
import { readFile } from 'node:fs/promises';
import { extname } from 'node:path';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import type { RandomBytes } from '../../api/edge/providers.js';

export const dashboardPath = '/dashboard/';
const assetPath = /^\/dashboard\/assets\/(\w[\w.-]*)$/;
/**
 * The dashboard's files are next to the manager's bundle. The longer path is for tests, which run this file unbundled.
 */
const folder = new URL(
  import.meta.url.endsWith('/files.js') ? '../../../../../programs/dashboard/' : 'dashboard/',
  import.meta.url,
);

const contentTypes: Readonly<Record<string, string>> = {
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
  '.woff2': 'font/woff2',
  '.txt': 'text/plain; charset=utf-8',
};

/** The nonce is for the style elements that the terminal creates. */
function securityHeaders(nonce: string): Record<string, string> {
  const policy = [
    "default-src 'none'",
    "script-src 'self'",
    `style-src 'self' 'nonce-${nonce}'`,
    "img-src 'self'",
    "font-src 'self'",
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    "require-trusted-types-for 'script'",
  ];
  return {
    'Content-Security-Policy': policy.join('; '),
    'X-Frame-Options': 'DENY',
    'Referrer-Policy': 'same-origin',
    'Cross-Origin-Opener-Policy': 'same-origin',
  };
}

export class DashboardFiles {
  readonly #randomBytes: RandomBytes;
  /** A file's name includes the hash of its contents, so an entry is never stale. */
  readonly #assets = new Map<string, { plain: Buffer; gzipped: Buffer }>();

  constructor(randomBytes: RandomBytes) {
    this.#randomBytes = randomBytes;
  }

  /** False if the request is not for the dashboard. */
  async answer(exchange: Exchange): Promise<boolean> {
    const { request, response, path } = exchange;
    if (request.method !== 'GET' && request.method !== 'HEAD') return false;
    if (path === '/' || path === '/dashboard') {
      response.writeHead(302, { Location: dashboardPath, 'Content-Length': 0 }).end();
      return true;
    }
    if (!path.startsWith(dashboardPath)) return false;
    response.setHeader('X-Content-Type-Options', 'nosniff');
    const asset = assetPath.exec(path)?.[1];
    await (asset === undefined ? this.#sendPage(exchange) : this.#sendAsset(exchange, asset));
    return true;
  }

  /** Every view's URL gets the same page. */
  async #sendPage({ response }: Exchange): Promise<void> {
    const nonce = Buffer.from(this.#randomBytes(16)).toString('hex');
    const page = (await read('index.html')).toString().replace('{{nonce}}', nonce);
    const headers = { 'Content-Type': 'text/html; charset=utf-8', 'Cache-Control': 'no-store' };
    response.writeHead(200, { ...headers, ...securityHeaders(nonce) }).end(page);
  }

  async #sendAsset({ request, response }: Exchange, name: string): Promise<void> {
    let asset = this.#assets.get(name);
    if (asset === undefined) {
      const plain = await read(`assets/${name}`);
      asset = { plain, gzipped: await promisify(gzip)(plain, { level: 9 }) };
      this.#assets.set(name, asset);
    }
    const isGzipped = /\bgzip\b/.test(String(request.headers['accept-encoding']));
    const body = isGzipped ? asset.gzipped : asset.plain;
    response.writeHead(200, {
      'Content-Type': contentTypes[extname(name)] ?? 'application/octet-stream',
      'Content-Length': body.length,
      'Cache-Control': 'max-age=31536000, immutable',
      Vary: 'Accept-Encoding',
      ...(isGzipped && { 'Content-Encoding': 'gzip' }),
    });
    response.end(body);
  }
}

function read(name: string): Promise<Buffer> {
  return readFile(new URL(name, folder)).catch((cause: unknown) => {
    throw new EnxameError('not-found', `the dashboard has no file ${name}`, { cause });
  });
}
