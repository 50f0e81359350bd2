/** The label that names a service's own certificate, and reading that from its secrets. */
import {
  describeError,
  invalidLabel,
  remembered,
  type ClusterView,
  type LabelGroup,
  type Secret,
  type ServiceSpec,
} from '#libs/model';
import { readSiteCertificate, type SiteCertificate } from '#libs/pki';
import { stackLabel } from '../api/routing/index.js';

const label = 'enxame.http.certificate';
const secretsMax = 3;

/** `source` names the secrets, for messages. */
export type OwnCertificate = { source: string } & ({ certificate: SiteCertificate } | { error: string });

/** Empty without the label. */
export function certificateSecretsOf(spec: ServiceSpec): string[] {
  return spec.Labels?.[label]?.split(/[\s,]+/).filter(Boolean) ?? [];
}

/** Parsing takes milliseconds, and the certificate loop asks after every change of a service. */
const readBefore = remembered((_first: Readonly<Secret>) => new Map<string, OwnCertificate>());

/** Undefined without the label. */
export function ownCertificateOf(view: ClusterView, spec: ServiceSpec): OwnCertificate | undefined {
  const names = certificateSecretsOf(spec);
  if (names.length === 0) return undefined;
  const source = `secret ${names.join(' and ')}`;
  const missing = names.find((name) => view.secretByName(name) === undefined);
  if (missing !== undefined) return { source, error: missingSecret(view, spec, missing) };
  const secrets = names.map((name) => view.secretByName(name)!);
  const results = readBefore(secrets[0]!);
  const key = secrets.map(({ id, version }) => `${id}@${version}`).join();
  if (!results.has(key)) results.set(key, read(source, secrets));
  return results.get(key);
}

function read(source: string, secrets: readonly Readonly<Secret>[]): OwnCertificate {
  const text = secrets.map(({ spec }) => Buffer.from(spec.Data ?? '', 'base64').toString()).join('\n');
  try {
    return { source, certificate: readSiteCertificate(text) };
  } catch (error) {
    return { source, error: `cannot use the certificate in ${source}: ${describeError(error)}` };
  }
}

function missingSecret(view: ClusterView, spec: ServiceSpec, name: string): string {
  const inStack = `${spec.Labels?.[stackLabel]}_${name}`;
  const advice = view.secretByName(inStack)
    ? `Use the secret's full name, which includes the stack prefix: ${inStack}`
    : `Create it with: cat CHAIN_FILE KEY_FILE | docker secret create ${name} -`;
  return `secret ${name} in the label ${label} does not exist. ${advice}`;
}

export const certificateLabels: LabelGroup = {
  title: 'Certificates',
  page: 'https.md',
  feature: 'certificates',
  labels: [
    {
      name: label,
      summary:
        "The name of the secret that holds your own PEM certificate and key for the service's host names. If the certificate and key are in separate secrets, give both names, separated by a comma.",
      example: 'shop_tls',
    },
  ],
  check(spec) {
    const value = spec.Labels?.[label];
    if (value === undefined) return;
    const names = certificateSecretsOf(spec);
    if (value.includes('-----BEGIN'))
      throw invalidLabel(
        label,
        '...',
        'store the certificate in a secret, and set this label to the name of the secret',
      );
    if (
      names.length === 0 ||
      names.length > secretsMax ||
      !names.every((name) => /^[\w.-]{1,64}$/.test(name))
    )
      throw invalidLabel(
        label,
        value,
        `must be the names of 1 to ${secretsMax} secrets, separated by commas`,
      );
  },
  warnings(spec, view) {
    const own = ownCertificateOf(view, spec);
    return own !== undefined && 'error' in own ? [own.error] : [];
  },
};
