/** A gateway closes a route whose password file it cannot read, so no change may bring such a file to a service. Pure. */
import { attempt, parseHtpasswd } from '#libs/gateway';
import {
  invalidArgument,
  settingsOf,
  type ClusterView,
  type Objections,
  type PayloadSpec,
  type RuleInput,
  type ServiceSpec,
} from '#libs/model';
import { inScope, type Access } from '../../api/routing/access.js';

/** Throws if the secret is the service's password file, and is malformed. */
export function requireUsablePasswords(spec: ServiceSpec, secret: PayloadSpec): void {
  for (const refusal of refusalsOf(spec, secret)) throw refusal;
}

/** For a secret's new content, which every route that names the secret uses at once. */
export function requireUsableByAll(view: ClusterView, access: Access, secret: PayloadSpec): void {
  for (const { spec } of view.services.all())
    for (const refusal of refusalsOf(spec, secret, inScope(access, spec))) throw refusal;
}

/**
 * Refuses an update with a malformed password file. A new service has no visitors to lose, so it only gets the route's
 * warning.
 */
export function* passwordRule({ view, spec, before }: RuleInput): Objections {
  const secret = view.secretByName(settingsOf(spec).http.auth ?? '')?.spec;
  // In a dry run, a secret that is still to be created has no content.
  if (before !== undefined && secret?.Data) yield* refusalsOf(spec, secret);
}

function refusalsOf(spec: ServiceSpec, { Name, Data = '' }: PayloadSpec, mayBeNamed = true) {
  if (settingsOf(spec).http.auth !== Name) return [];
  const { error } = attempt(() => parseHtpasswd(Buffer.from(Data, 'base64').toString()));
  const owner = mayBeNamed ? `service ${spec.Name}` : "another stack's service";
  return error === undefined
    ? []
    : [invalidArgument(`secret ${Name} would close the route of ${owner}: ${error}`)];
}
