/** Plain HAProxy and Traefik with as many routes as the gateway, all leading to one address. */
import { findHaproxy } from '#libs/configuration';
import { spawn, type ChildProcess } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { run } from '../../harness/cluster.js';

export interface PeerOptions {
  folder: string;
  /** `nsenter`'s option for the node's network namespace. */
  namespace: string;
  hosts: readonly string[];
  /** `ADDRESS:PORT` of the task. */
  target: string;
}

export interface Peer {
  name: string;
  port: number;
  process: ChildProcess;
}

const traefikFolder = fileURLToPath(new URL('../../../../build/tools/traefik', import.meta.url));

export async function writeCertificate(folder: string): Promise<void> {
  const [key, certificate] = [join(folder, 'key.pem'), join(folder, 'certificate.pem')];
  const options = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost';
  await run('openssl', [...options.split(' '), '-keyout', key, '-out', certificate]);
  writeFileSync(join(folder, 'both.pem'), readFileSync(certificate, 'utf8') + readFileSync(key, 'utf8'));
}

/**
 * Starts the gateway's HAProxy binary with a minimal configuration that routes by host name: one map lookup and
 * X-Forwarded-For. It has no log, metrics or path checks.
 */
export function startHaproxy({ folder, namespace, hosts, target }: PeerOptions): Peer {
  const port = 8443;
  writeFileSync(join(folder, 'hosts.map'), hosts.map((host, index) => `${host} b${index}\n`).join(''));
  const config = `global
  maxconn 1000
defaults
  mode http
  timeout connect 3s
  timeout client 60s
  timeout server 60s
  balance leastconn
frontend https
  bind :${port} ssl crt both.pem alpn h2,http/1.1
  option forwardfor
  use_backend %[req.hdr(host),lower,map_str(hosts.map)]
${hosts.map((_, index) => `backend b${index}\n  server task ${target}\n`).join('')}`;
  writeFileSync(join(folder, 'haproxy.cfg'), config);
  const command = [namespace, findHaproxy()!, '-f', 'haproxy.cfg'];
  return {
    name: 'plain HAProxy',
    port,
    process: spawn('nsenter', command, { cwd: folder, stdio: 'ignore' }),
  };
}

/** Returns the path of Traefik. Undefined if Traefik is not installed and cannot be downloaded. */
export async function findTraefik(): Promise<string | undefined> {
  const binary = join(traefikFolder, 'bin/traefik');
  const install = ['create', '-qy', '-p', traefikFolder, '-c', 'conda-forge', 'traefik'];
  if (!existsSync(binary)) await run('micromamba', install, { timeoutMs: 300_000 });
  if (existsSync(binary)) return binary;
  console.log(`Skipping Traefik. To include it, run: micromamba ${install.join(' ')}`);
  return undefined;
}

/**
 * Starts Traefik with its defaults: no access log and no metrics. Undefined if Traefik is not installed and cannot be
 * downloaded.
 */
export async function startTraefik({
  folder,
  namespace,
  hosts,
  target,
}: PeerOptions): Promise<Peer | undefined> {
  const binary = await findTraefik();
  if (binary === undefined) return undefined;
  const port = 9443;
  const each = (value: (host: string, name: string, index: number) => object): object =>
    Object.fromEntries(hosts.map((host, index) => [`r${index}`, value(host, `r${index}`, index)]));
  const config = {
    http: {
      // Traefik tries its routers in order of priority. The first host, which is measured, gets the middle one.
      routers: each((host, service, index) => {
        const priority = index === 0 ? Math.ceil(hosts.length / 2) : index;
        return { rule: `Host(\`${host}\`)`, service, priority, tls: {} };
      }),
      services: each(() => ({ loadBalancer: { servers: [{ url: `http://${target}` }] } })),
    },
    tls: { stores: { default: { defaultCertificate: { certFile: 'certificate.pem', keyFile: 'key.pem' } } } },
  };
  // JSON is valid YAML.
  writeFileSync(join(folder, 'traefik-routes.yml'), JSON.stringify(config));
  const options = [
    `--entrypoints.websecure.address=:${port}`,
    '--providers.file.filename=traefik-routes.yml',
    '--global.checknewversion=false',
  ];
  return {
    name: 'Traefik',
    port,
    process: spawn('nsenter', [namespace, binary, ...options], { cwd: folder, stdio: 'ignore' }),
  };
}
