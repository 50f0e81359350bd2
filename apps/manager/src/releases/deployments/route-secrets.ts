/** The secrets that gateways read. A new content applies at once, and no service changes for it. Pure. */
import { attempt, parseHtpasswd } from '#libs/gateway';
import { invalidArgument, routeSecretsOf, settingsOf, type ClusterView, type ServiceSpec } from '#libs/model';
import { certificateSecretsOf, ownCertificateOf } from '../../traffic/certificates/own-certificate.js';
import type { Deployment } from './deployment-table.js';

const noteEnd = 'gets new content.';

const isRenewed = (before: ClusterView, view: ClusterView, name: string): boolean =>
  before.secretByName(name)?.id !== view.secretByName(name)?.id;

/** Throws if a gateway cannot use what the deployment has brought. `view` has its secrets. */
export function requireUsableSecrets(before: ClusterView, view: ClusterView, spec: ServiceSpec): void {
  const { auth } = settingsOf(spec).http;
  if (auth !== undefined && isRenewed(before, view, auth)) {
    const text = Buffer.from(view.secretByName(auth)?.spec.Data ?? '', 'base64').toString();
    const { error } = attempt(() => parseHtpasswd(text));
    if (error !== undefined)
      throw invalidArgument(`secret ${auth} would close the route of service ${spec.Name}: ${error}`);
  }
  if (!certificateSecretsOf(spec).some((name) => isRenewed(before, view, name))) return;
  const own = ownCertificateOf(view, spec)!;
  if ('error' in own) throw invalidArgument(`service ${spec.Name}: ${own.error}`);
}

export const routeSecretNotes = (
  before: ClusterView,
  view: ClusterView,
  specs: readonly ServiceSpec[],
): string[] =>
  [...new Set(specs.flatMap(routeSecretsOf))]
    .filter((name) => before.secretByName(name) && isRenewed(before, view, name))
    .map((name) => `The secret ${name} ${noteEnd}`);

export const renewsRouteSecret = ({ notes }: Readonly<Deployment>): boolean =>
  notes.some((note) => note.endsWith(noteEnd));
