/** Up to format 9, only the words of a record say who cancelled a run, changed a replica count or asked for a rollback. */
import type { Change, ClusterView } from '#libs/model';
import { cronRuns } from '#libs/orchestrator';

const wordsOfCause = { user: 'set by hand', range: 'the replica range changed' } as const;
const wordsOfRequest = { undo: 'undone', rollback: 'rolled back' } as const;

const kindIn = <Kind extends string>(
  text: string | undefined,
  words: Record<Kind, string>,
): Kind | undefined => (Object.keys(words) as Kind[]).find((kind) => text?.startsWith(words[kind]));

export function addStoredKinds(view: ClusterView): Change[] {
  const runs = [...cronRuns.rows(view).all()]
    .filter(({ reason, isCancelled }) => !isCancelled && reason?.startsWith('cancelled by '))
    .map((run) => cronRuns.patch(run, { isCancelled: true }));
  const services = [...view.services.all()].flatMap(({ id, version, scaleDecisions, rollouts }): Change[] => {
    const fields = {
      ...withKind(
        'scaleDecisions',
        scaleDecisions,
        (last) => !last.cause && { cause: kindIn(last.reason, wordsOfCause) },
      ),
      ...withKind(
        'rollouts',
        rollouts,
        (last) =>
          last.kind === 'rollback' && !last.request && { request: kindIn(last.cause, wordsOfRequest) },
      ),
    };
    return Object.keys(fields).length === 0
      ? []
      : [{ op: 'patch', table: 'services', id, fields, ifVersion: version }];
  });
  return [...runs, ...services];
}

/** Only the last record of a list decides anything. */
function withKind<T extends object>(
  field: string,
  list: readonly T[] = [],
  kindOf: (last: T) => Partial<T> | false,
): object {
  const added = list.length > 0 && kindOf(list.at(-1)!);
  return added && Object.values(added).some(Boolean)
    ? { [field]: list.with(-1, { ...list.at(-1)!, ...added }) }
    : {};
}
