/** The docker CLI's context store. It is read and written directly, so that `enxame` works without that CLI. */
import { describeError } from '#libs/model';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import { UserError } from '../user-error.js';

export type Environment = Readonly<Record<string, string | undefined>>;

export interface DockerContext {
  name: string;
  /** `unix://...`, `ssh://...` or `tcp://...` */
  host: string;
  description: string;
  skipsTlsVerify: boolean;
  /** Holds `ca.pem`, `cert.pem` and `key.pem`, if the context has them. */
  tlsDirectory: string;
}

interface StoredContext {
  Metadata?: { Description?: string };
  Endpoints?: { docker?: { Host?: string; SkipTLSVerify?: boolean } };
}

export function dockerConfigDirectory(env: Environment = process.env): string {
  return env.DOCKER_CONFIG || join(homedir(), '.docker');
}

/** As in the docker CLI, DOCKER_HOST wins over DOCKER_CONTEXT, which wins over `docker context use`. */
export function currentContextName(env: Environment = process.env): string {
  if (env.DOCKER_HOST) return 'default';
  if (env.DOCKER_CONTEXT) return env.DOCKER_CONTEXT;
  const config = readJson<{ currentContext?: string }>(join(dockerConfigDirectory(env), 'config.json'));
  return config?.currentContext || 'default';
}

export function readContext(name: string, env: Environment = process.env): DockerContext | undefined {
  const stored = readJson<StoredContext>(metaFile(name, env));
  const endpoint = stored?.Endpoints?.docker;
  if (!endpoint?.Host) return undefined;
  return {
    name,
    host: endpoint.Host,
    description: stored?.Metadata?.Description ?? '',
    skipsTlsVerify: endpoint.SkipTLSVerify === true,
    tlsDirectory: join(storeDirectory('tls', name, env), 'docker'),
  };
}

/** Creates the context, or changes its host and description and keeps its other fields. */
export function writeContext(
  { name, host, description }: Pick<DockerContext, 'name' | 'host' | 'description'>,
  env: Environment = process.env,
): void {
  checkContextName(name);
  const file = metaFile(name, env);
  const { Metadata, Endpoints } = readJson<StoredContext>(file) ?? {};
  const stored = {
    Name: name,
    Metadata: { ...Metadata, Description: description },
    Endpoints: { ...Endpoints, docker: { SkipTLSVerify: false, ...Endpoints?.docker, Host: host } },
  };
  try {
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(`${file}.${process.pid}`, JSON.stringify(stored));
    renameSync(`${file}.${process.pid}`, file);
  } catch (cause) {
    throw new UserError(`cannot save Docker context "${name}": ${describeError(cause)}`, { cause });
  }
}

/** Applies the same rule as the docker CLI. */
export function checkContextName(name: string): void {
  if (name === 'default' || !/^[a-zA-Z0-9][a-zA-Z0-9_.+-]+$/.test(name)) {
    throw new UserError(
      `"${name}" is not a valid Docker context name: use two or more letters, digits or "_.+-", starting with a letter or digit. The name "default" is reserved`,
    );
  }
}

function storeDirectory(part: 'meta' | 'tls', name: string, env: Environment): string {
  return join(dockerConfigDirectory(env), 'contexts', part, createHash('sha256').update(name).digest('hex'));
}

const metaFile = (name: string, env: Environment): string =>
  join(storeDirectory('meta', name, env), 'meta.json');

function readJson<T>(file: string): T | undefined {
  if (!existsSync(file)) return undefined;
  try {
    const text = readFileSync(file, 'utf8');
    return text.trim() === '' ? undefined : (JSON.parse(text) as T);
  } catch (cause) {
    throw new UserError(`cannot read ${file}: ${describeError(cause)}`, { cause });
  }
}
