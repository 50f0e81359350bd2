import type { ClusterView, RevisionId } from '#libs/model';
import { forbidden, type Access } from '../../../api/routing/index.js';
import { templateRefusal } from './spec-allowlist.js';

/**
 * Throws unless the token could have deployed the container, because a shell in it has all of the container's
 * privileges.
 */
export function requireEnterable(view: ClusterView, access: Access, revisionId: RevisionId): void {
  if (access.role === 'admin') return;
  const template = view.revisions.get(revisionId)?.taskTemplate;
  const refusal =
    template === undefined
      ? 'a service spec that the cluster no longer stores'
      : templateRefusal(view, template);
  if (refusal !== undefined)
    throw forbidden(access, `may not access a container that has ${refusal}: that needs the admin role`);
}
