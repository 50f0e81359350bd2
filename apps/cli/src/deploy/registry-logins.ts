/** The credentials that `docker login` has stored, as the headers of Docker's API. */
import { parseReference } from '#libs/images/reference';
import { describeError, type RegistryAuth } from '#libs/model';
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { dockerConfigDirectory } from '../endpoint/docker-contexts.js';
import { readFileOf, UserError } from '../user-error.js';

interface DockerConfig {
  auths?: Record<string, { auth?: string; identitytoken?: string }>;
  credsStore?: string;
  credHelpers?: Record<string, string>;
}

type Headers = Record<string, string>;

export class RegistryLogins {
  readonly #config: DockerConfig = {};
  readonly #known = new Map<string, RegistryAuth | undefined>();

  /** If `isEnabled` is false, no credentials are loaded. */
  constructor(isEnabled: boolean, directory = dockerConfigDirectory()) {
    const file = join(directory, 'config.json');
    if (!isEnabled || !existsSync(file)) return;
    try {
      this.#config = JSON.parse(readFileOf(file).toString()) as DockerConfig;
    } catch (cause) {
      throw cause instanceof UserError ? cause : new UserError(`${file} is not valid JSON`);
    }
  }

  forImage(image: string): Headers {
    const { domain } = parseReference(image);
    const server = this.#servers().find((each) => hostOf(each) === domain);
    const auth = server === undefined ? undefined : this.#auth(server);
    return auth === undefined ? {} : { 'x-registry-auth': encoded(auth) };
  }

  forBuild(): Headers {
    const auths = this.#servers().map((server) => [server, this.#auth(server)] as const);
    return auths.length === 0 ? {} : { 'x-registry-config': encoded(Object.fromEntries(auths)) };
  }

  #servers(): string[] {
    return Object.keys({ ...this.#config.auths, ...this.#config.credHelpers });
  }

  #auth(server: string): RegistryAuth | undefined {
    const { auths, credHelpers, credsStore } = this.#config;
    const helper = credHelpers?.[server] ?? credsStore;
    if (!this.#known.has(server))
      this.#known.set(server, helper ? fromHelper(helper, server) : fromFile(auths?.[server] ?? {}));
    return this.#known.get(server);
  }
}

function fromFile({
  auth = '',
  identitytoken,
}: {
  auth?: string;
  identitytoken?: string;
}): RegistryAuth | undefined {
  const [username = '', ...password] = Buffer.from(auth, 'base64').toString().split(':');
  return username || identitytoken ? { username, password: password.join(':'), identitytoken } : undefined;
}

function fromHelper(helper: string, server: string): RegistryAuth | undefined {
  const program = `docker-credential-${helper}`;
  try {
    const answer = execFileSync(program, ['get'], {
      input: server,
      encoding: 'utf8',
      stdio: 'pipe',
      timeout: 60_000,
    });
    const { Username: username, Secret: secret } = JSON.parse(answer) as { Username: string; Secret: string };
    return username === '<token>' ? { identitytoken: secret } : { username, password: secret };
  } catch (error) {
    if ((error as { stdout?: string }).stdout?.includes('credentials not found')) return undefined;
    // Hide a parser's message, because it could quote the password.
    const reason =
      error instanceof SyntaxError ? "the credential helper's output is not JSON" : describeError(error);
    throw new UserError(`cannot get the credentials for ${server} from ${program}: ${reason}`);
  }
}

function hostOf(server: string): string {
  return server.replace(/^https?:\/\/|\/.*$/g, '').replace(/^index\.docker\.io$/, 'docker.io');
}

function encoded(value: object): string {
  return Buffer.from(JSON.stringify(value)).toString('base64').replaceAll('+', '-').replaceAll('/', '_');
}
