/** Compares task templates, to decide whether a running task needs to be replaced. */
import {
  memoized,
  shownTaskSpec,
  type ClusterView,
  type RevisionId,
  type Task,
  type TaskSpec,
} from '#libs/model';

/** By revision, and filled on demand. */
const textsOf = memoized((): { whole?: string; unconstrained?: string } => ({}));

export class TemplateComparison {
  readonly #view: ClusterView;

  constructor(view: ClusterView) {
    this.#view = view;
  }

  /** Two revisions may hold equal templates: a change of the replica count is no reason to replace a task. */
  same(a: RevisionId, b: RevisionId): boolean {
    return a === b || this.#text(a, false) === this.#text(b, false);
  }

  /** True if the templates are equal apart from constraints, which limit where a task may run, not what it runs. */
  sameButForConstraints(a: RevisionId, b: RevisionId): boolean {
    return a === b || this.#text(a, true) === this.#text(b, true);
  }

  /** True if the task runs the revision's template. A digest that names the image which the task runs is no difference. */
  runs(task: Readonly<Task>, id: RevisionId): boolean {
    if (this.same(task.revisionId, id)) return !this.#predatesUnpinning(task, id);
    const digest = task.status.container?.image?.digest;
    const [own, other] = [task.revisionId, id].map((each) => this.#view.revisions.get(each)?.taskTemplate);
    if (digest === undefined || own === undefined || !other?.ContainerSpec?.Image?.endsWith(digest))
      return false;
    return templateText(withDigest(own, digest)) === this.#text(id, false);
  }

  runsButForConstraints(task: Readonly<Task>, id: RevisionId): boolean {
    return this.sameButForConstraints(task.revisionId, id)
      ? !this.#predatesUnpinning(task, id)
      : this.runs(task, id);
  }

  /**
   * A rollback adds a digest if the tag has moved, and keeps the tasks that have that image. An update that removes the digest
   * gives the service their template again, but asks for the image that the tag means now.
   */
  #predatesUnpinning(task: Readonly<Task>, id: RevisionId): boolean {
    const digest = task.status.container?.image?.digest;
    if (task.revisionId === id || digest === undefined) return false;
    const { from } =
      this.#view.services
        .get(task.serviceId)
        ?.rollouts?.findLast(({ kind, to }) => kind === 'update' && to.revisionId === id) ?? {};
    const imageOf = (each = ''): string | undefined =>
      this.#view.revisions.get(each)?.taskTemplate.ContainerSpec?.Image;
    return imageOf(from?.revisionId) === `${imageOf(id)}@${digest}`;
  }

  #text(id: RevisionId, withoutConstraints: boolean): string {
    const revision = this.#view.revisions.get(id);
    // A missing revision equals only itself.
    if (revision === undefined) return id;
    const [texts, template] = [textsOf(revision), revision.taskTemplate];
    return withoutConstraints
      ? (texts.unconstrained ??= templateText(unconstrained(template)))
      : (texts.whole ??= templateText(template));
  }
}

/** A text that is equal for templates that differ only in how a client has spelt them. */
export const templateText = (template: TaskSpec): string => canonical(shownTaskSpec(template));

/** Adds the digest to the template's image, unless that has one. */
export function withDigest(template: TaskSpec, digest: string): TaskSpec {
  const { ContainerSpec: container } = template;
  if (container?.Image === undefined || container.Image.includes('@')) return template;
  return { ...template, ContainerSpec: { ...container, Image: `${container.Image}@${digest}` } };
}

export function unconstrained(template: TaskSpec): TaskSpec {
  const { Constraints: _, ...placement } = template.Placement ?? {};
  return { ...template, Placement: placement };
}

// Serializes with sorted keys and without empty members, because Docker's clients treat absent, empty and null members
// alike.
export function canonical(value: unknown): string {
  return JSON.stringify(value, (_, member: unknown) => {
    if (member === null || typeof member !== 'object' || Array.isArray(member)) return member;
    const entries = Object.entries(member)
      .filter(([, inner]) => !isEmpty(inner))
      .sort(([a], [b]) => (a < b ? -1 : 1));
    return Object.fromEntries(entries);
  });
}

function isEmpty(value: unknown): boolean {
  if (value === undefined || value === null) return true;
  return typeof value === 'object' && Object.keys(value).length === 0;
}
