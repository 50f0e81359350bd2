/** Two real OpenID providers, each with the client `enxame`, on an address of this machine. */
import { createRootCa, issueApiCertificate } from '#libs/pki';
import { spawn, type ChildProcess } from 'node:child_process';
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import type { RequestListener } from 'node:http';
import { createServer, type Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import Provider from 'oidc-provider';
import { enxameMain, eventually, run } from './cluster.js';

export const dashboardHost = 'admin.example.test';
const returnAddress = `https://${dashboardHost}/login/callback`;
const secret = 'a secret: with + and %';
const newKeys = () => generateKeyPairSync('rsa', { modulusLength: 2_048 });

abstract class TestProvider {
  issuer = '';
  protected readonly folder = mkdtempSync(join(tmpdir(), 'enxame-openid-'));

  get enableCommand(): string {
    const { folder, issuer } = this;
    return `enxame sso enable --issuer ${issuer} --client-id enxame --client-secret-file ${folder}/secret --ca ${folder}/ca --host ${dashboardHost}`;
  }

  /** Writes the files `secret`, `ca`, `key` and `cert`, and returns a server that listens on a free port. */
  protected async listen(address: string, clientSecret: string): Promise<Server> {
    const ca = await createRootCa({ nowMs: Date.now() });
    const { keyPem: key, certificatePem: cert } = await issueApiCertificate({
      ca,
      names: [address],
      nowMs: Date.now(),
    });
    for (const [name, text] of Object.entries({ secret: clientSecret, ca: ca.certificatePem, key, cert }))
      writeFileSync(join(this.folder, name), `${text}\n`);
    const server = createServer({ key, cert });
    await once(server.listen(0, address), 'listening');
    this.issuer = `https://${address}:${(server.address() as AddressInfo).port}`;
    return server;
  }

  stop(): void {
    rmSync(this.folder, { recursive: true, force: true });
  }
}

/** The package `oidc-provider`. It asks for no password, and takes every browser for `person`. */
export class NodeProvider extends TestProvider {
  person = { email: 'anna@example.test', email_verified: true, groups: ['staff'] };
  hangs = false;
  #server: Server | undefined;
  #answer: RequestListener | undefined;

  async start(address: string): Promise<void> {
    this.#server = await this.listen(address, secret);
    this.#server.on('request', (request, response) => this.hangs || this.#answer!(request, response));
    this.rotateKey();
  }

  rotateKey(): void {
    const provider = new Provider(this.issuer, {
      clients: [{ client_id: 'enxame', client_secret: secret, redirect_uris: [returnAddress] }],
      jwks: { keys: [{ ...newKeys().privateKey.export({ format: 'jwk' }), kid: randomUUID() }] },
      claims: { email: ['email', 'email_verified'], groups: ['groups'], profile: ['name'] },
      features: { devInteractions: { enabled: false } },
      ttl: { Interaction: 600, Session: 600, Grant: 600, AccessToken: 600, IdToken: 600 },
      findAccount: (_context, sub) => ({ accountId: sub, claims: () => ({ sub, ...this.person }) }),
    });
    const callback = provider.callback();
    this.#answer = async (request, response) => {
      if (!request.url!.startsWith('/interaction/')) return callback(request, response);
      const accountId = this.person.email.split('@')[0]!;
      const grant = new provider.Grant({ accountId, clientId: 'enxame' });
      grant.addOIDCScope('openid email profile groups');
      await provider.interactionFinished(request, response, {
        login: { accountId },
        consent: { grantId: await grant.save() },
      });
    };
  }

  override stop(): void {
    this.#server?.close().closeAllConnections();
    super.stop();
  }
}

/** Debian's glewlwyd, with the user `anna` in the group `ops`. It says of no mail address that it is verified. */
export class Glewlwyd extends TestProvider {
  readonly password = 'password-of-anna';
  #process: ChildProcess | undefined;

  async start(address: string): Promise<void> {
    await once((await this.listen(address, 'client-secret')).close(), 'close');
    const { folder, issuer: origin } = this;
    const tool = join(dirname(enxameMain), '../../build/tools/glewlwyd');
    const database = new DatabaseSync(join(folder, 'db'));
    database.exec(readFileSync(`${tool}/usr/share/dbconfig-common/data/glewlwyd/install/sqlite3`, 'utf8'));
    database.exec(`update g_user_module_instance set gumi_parameters =
      json_set(gumi_parameters, '$."data-format".groups', json('{"multiple":true,"read":true,"write":true}'))`);
    database.close();
    await run('cp', ['-rL', `${tool}/usr/share/glewlwyd/webapp`, `${folder}/pages`]);
    rmSync(`${folder}/pages/config.json`, { recursive: true, force: true });
    cpSync(`${tool}/usr/share/glewlwyd/templates/config.json`, `${folder}/pages/config.json`);
    const modules = { user: 'user', client: 'client', user_auth_scheme: 'scheme', plugin: 'plugin' };
    const changed = {
      port: Number(new URL(origin).port),
      bind_address: address,
      external_url: origin,
      static_files_path: `${folder}/pages/`,
      log_file: `${folder}/log`,
      use_secure_connection: true,
      secure_connection_key_file: `${folder}/key`,
      secure_connection_pem_file: `${folder}/cert`,
      ...Object.fromEntries(
        Object.entries(modules).map(([name, path]) => [
          `${name}_module_path`,
          `${tool}/usr/lib/glewlwyd/${path}`,
        ]),
      ),
    };
    const replaced = new RegExp(
      `^(@include|secure_connection_ca_file|${Object.keys(changed).join('|')})\\b.*`,
      'gm',
    );
    const config = [
      readFileSync(`${tool}/usr/share/glewlwyd/templates/glewlwyd-debian.conf.properties`, 'utf8').replace(
        replaced,
        '',
      ),
      ...Object.entries(changed).map(([name, value]) => `${name}=${JSON.stringify(value)}`),
      `database={type="sqlite3"; path="${folder}/db"}`,
    ];
    writeFileSync(`${folder}/config`, `${config.join('\n')}\n`);
    this.#process = spawn('glewlwyd', ['-c', `${folder}/config`], { stdio: 'ignore' });
    this.issuer = `${origin}/api/oidc`;
    await this.#fill(origin);
  }

  async #fill(origin: string): Promise<void> {
    const post = async (path: string, body: object): Promise<true> => {
      const session = [
        '--cacert',
        `${this.folder}/ca`,
        '-b',
        `${this.folder}/jar`,
        '-c',
        `${this.folder}/jar`,
      ];
      const request = ['--json', JSON.stringify(body), `${origin}/api/${path}/`];
      const { code, stdout, stderr } = await run('curl', [
        '-sS',
        '--fail-with-body',
        '--noproxy',
        '*',
        ...session,
        ...request,
      ]);
      if (code !== 0) throw new Error(`${path}: ${stdout}${stderr}`);
      return true;
    };
    await eventually('glewlwyd', 30_000, () => post('auth', { username: 'admin', password: 'password' }));
    const { privateKey, publicKey } = newKeys();
    const parameters = {
      iss: this.issuer,
      'jwt-type': 'rsa',
      'jwt-key-size': '256',
      key: privateKey.export({ type: 'pkcs8', format: 'pem' }),
      cert: publicKey.export({ type: 'spki', format: 'pem' }),
      'jwks-show': true,
      'auth-type-code-enabled': true,
      'pkce-allowed': true,
      'email-claim': 'mandatory',
      claims: [{ name: 'groups', 'user-property': 'groups', type: 'string', mandatory: true }],
    };
    await post('mod/plugin', { module: 'oidc', name: 'oidc', parameters });
    await post('user', {
      username: 'anna',
      password: this.password,
      email: 'anna@example.test',
      scope: ['openid', 'g_profile'],
      groups: ['ops'],
    });
    await post('client', {
      client_id: 'enxame',
      name: 'Enxame',
      confidential: true,
      password: 'client-secret',
      redirect_uri: [returnAddress],
      authorization_type: ['code'],
      token_endpoint_auth_method: ['client_secret_basic'],
    });
  }

  override stop(): void {
    this.#process?.kill('SIGKILL');
    super.stop();
  }
}
