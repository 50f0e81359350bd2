/**
 * The certificate authorities that this node trusts: Node's built-in ones, the system's, and for each registry those in
 * `/etc/docker/certs.d/HOST[:PORT]`. The file names there follow Docker's rules.
 */
import { EnxameError, invalidArgument } from '#libs/model';
import { createHash } from 'node:crypto';
import { readFileSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { createSecureContext, rootCertificates, type SecureContext } from 'node:tls';

/** The same search as Go's: the first of these files that exists, plus the certificates in `systemFolders`. */
const systemFiles = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/tls/certs/ca-bundle.crt',
  '/etc/ssl/ca-bundle.pem',
  '/etc/pki/tls/cacert.pem',
  '/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem',
  '/etc/ssl/cert.pem',
];
const systemFolders = ['/etc/ssl/certs', '/etc/pki/tls/certs'];

export interface TrustOptions {
  /** `/etc/docker/certs.d` by default. */
  certsDir?: string | undefined;
  environment: Readonly<Record<string, string | undefined>>;
}

/** Certificates for one server, as PEM. */
interface HostCertificates {
  authorities: string[];
  client: { cert: string; key: string }[];
}

export class Trust {
  #system: { changedAt: string; authorities: string[] } | undefined;
  readonly #contexts = new Map<string, SecureContext>();
  readonly #options: TrustOptions;

  constructor(options: TrustOptions) {
    this.#options = options;
  }

  /**
   * Returns the TLS context for a registry. `host` is as it appears in image names, such as `registry.test:5000`.
   * Changed files take effect at once. With `insecure`, the certificate is not verified, so the system's authorities
   * are not read.
   */
  contextFor({ host, insecure }: { host?: string | undefined; insecure: boolean }): SecureContext {
    const own = host === undefined ? { authorities: [], client: [] } : this.#certificatesOf(host);
    return this.contextWith(own, insecure);
  }

  authorities(): string[] {
    return [...rootCertificates, ...this.#systemAuthorities().authorities];
  }

  contextWith(own: HostCertificates, insecure: boolean): SecureContext {
    const system = insecure ? { changedAt: '', authorities: [] } : this.#systemAuthorities();
    const key = createHash('sha256')
      .update(JSON.stringify([insecure, system.changedAt, own]))
      .digest('hex');
    const before = this.#contexts.get(key);
    if (before !== undefined) return before;
    const further = [...system.authorities, ...own.authorities];
    const context = createSecureContext({
      // Setting `ca` makes Node parse its built-in authorities again, so omit it unless there are additional ones.
      ...(further.length === 0 ? {} : { ca: [...rootCertificates, ...further] }),
      ...(own.client.length === 0
        ? {}
        : { cert: own.client.map(({ cert }) => cert), key: own.client.map((pair) => pair.key) }),
    });
    this.#contexts.set(key, context);
    return context;
  }

  #certificatesOf(host: string): HostCertificates {
    const folder = join(this.#options.certsDir ?? '/etc/docker/certs.d', host);
    // A host name contains no slash, but a name such as `..` would escape the directory.
    const names = /^\.+$/.test(host) ? [] : namesIn(folder);
    const read = (name: string): string => readFileSync(join(folder, name), 'utf8');
    const missing = (lacks: string, has: string, hint = ''): EnxameError =>
      invalidArgument(`missing ${join(folder, lacks)} for ${has}${hint}`);
    const found: HostCertificates = { authorities: [], client: [] };
    for (const name of names) {
      const [, stem = '', extension] = /^(.*)\.([^.]*)$/.exec(name) ?? [];
      if (extension === 'crt') found.authorities.push(...certificatesIn(read(name)));
      if (extension === 'key' && !names.includes(`${stem}.cert`)) throw missing(`${stem}.cert`, name);
      if (extension !== 'cert') continue;
      if (!names.includes(`${stem}.key`)) {
        throw missing(`${stem}.key`, name, '. CA certificates must use the extension .crt');
      }
      found.client.push({ cert: read(name), key: read(`${stem}.key`) });
    }
    return found;
  }

  /**
   * Returns the system's authorities, in addition to Node's built-in ones. They are read again when the files change,
   * such as after `update-ca-certificates`.
   */
  #systemAuthorities(): { changedAt: string; authorities: string[] } {
    const {
      SSL_CERT_FILE: file,
      SSL_CERT_DIR: folder,
      NODE_EXTRA_CA_CERTS: extra,
    } = this.#options.environment;
    const files = file ? [file] : systemFiles.filter((path) => changeOf(path) !== '').slice(0, 1);
    if (extra) files.push(extra);
    const folders = folder ? folder.split(':') : systemFolders;
    const changedAt = [...files, ...folders].map(changeOf).join(' ');
    if (this.#system?.changedAt === changedAt) return this.#system;
    const paths = [
      ...files,
      ...folders.flatMap((path) =>
        namesIn(path)
          .filter((name) => /\.(?:pem|crt|cer)$/.test(name))
          .map((name) => join(path, name)),
      ),
    ];
    const found = new Map(
      paths.flatMap((path) => certificatesIn(readable(path))).map((pem) => [bare(pem), pem]),
    );
    for (const pem of rootCertificates) found.delete(bare(pem));
    this.#system = { changedAt, authorities: [...found.values()] };
    return this.#system;
  }
}

function namesIn(folder: string): string[] {
  try {
    return readdirSync(folder).sort();
  } catch {
    // Few machines have all of these directories.
    return [];
  }
}

function changeOf(path: string): string {
  try {
    return String(statSync(path).mtimeMs);
  } catch {
    // Few machines have all of these files.
    return '';
  }
}

function readable(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    // For example, a symlink to a removed certificate. The other certificates still apply.
    return '';
  }
}

function certificatesIn(pem: string): string[] {
  return pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
}

/** Removes whitespace, so that copies of a certificate compare equal regardless of their line breaks. */
function bare(pem: string): string {
  return pem.replace(/\s+/g, '');
}
