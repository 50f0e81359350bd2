/** Turns restic's exit codes and messages into causes. Pure. */
import { EnxameError } from '#libs/model';

const summaries = {
  'no-repository': 'there are no backups at',
  locked: 'another operation has locked',
  'wrong-key': 'wrong recovery key for',
  incomplete: 'some files could not be read for the backup to',
  'not-removed': 'old backups could not be deleted from',
  damaged: 'stored data is missing or damaged in',
  unreachable: 'cannot reach the backup target',
  denied: 'access was denied to the backup target',
  full: 'a disk is full, on this node or at',
  killed: 'restic was killed while it was working on',
  failed: 'restic failed on',
};

export type ResticFailure = keyof typeof summaries;

export class ResticError extends EnxameError {
  readonly kind: ResticFailure;

  constructor(kind: ResticFailure, location: string, detail = '') {
    // Avoid the code `unavailable`, because clients would conclude that the manager is down.
    const code = kind === 'damaged' ? 'data-damaged' : 'failed-precondition';
    super(code, `${summaries[kind]} ${location}${detail && `: ${detail}`}`, {
      fault: kind === 'damaged' ? { kind: 'repository-damaged', location } : undefined,
    });
    this.kind = kind;
  }
}

export const resticFailureOf = (error: unknown): ResticFailure | undefined =>
  error instanceof ResticError ? error.kind : undefined;

/** From "Exit codes" in restic's manual. Code 1 stands for everything else. */
const exitCodes: Readonly<Record<number, ResticFailure>> = {
  3: 'incomplete',
  10: 'no-repository',
  11: 'locked',
  12: 'wrong-key',
  130: 'killed',
};

const symptoms: readonly [ResticFailure, RegExp][] = [
  // A missing bucket counts as a missing repository, because `restic init` creates the bucket.
  ['no-repository', /bucket does not exist/],
  ['full', /no space left|quota exceeded|insufficient storage/i],
  // AWS says "not authorized to perform", and Backblaze "not entitled".
  [
    'denied',
    /access denied|not authorized to perform|not entitled|permission denied|access key|signature we calculated|read-only file system/i,
  ],
  [
    'unreachable',
    /dial tcp|connection (refused|reset|closed|lost)|timed out|no route to|resolve hostname|is unreachable|x509:|not responding/i,
  ],
];
const detailLengthMax = 400;
/** A repository's `config` and key file are its oldest objects, so a bucket's lifecycle rule expires them first. */
const putBack =
  'Put back what is missing. If that is impossible, its backups are lost: move that repository elsewhere, or set a new target';

/** What restic prints when a file at the target has the wrong contents. */
export const wrongContents = /ciphertext verification failed|invalid data returned/;

/** `otherwise` applies if neither the exit code nor the output names a cause. */
export function failureOf(
  location: string,
  code: number | null,
  stderr: string,
  { command = 'backup', otherwise }: { command?: string | undefined; otherwise?: ResticError } = {},
): ResticError {
  const lines = stderr
    .split('\n')
    .flatMap((line) => textOf(line).split('\n'))
    .map((line) =>
      line
        .replace(/^Fatal: |^subprocess ssh: |^.* retrying after \S+ /, '')
        .trim()
        .slice(0, detailLengthMax),
    )
    .filter((line) => line !== '' && line !== location && !line.startsWith('Is there a repository'));
  // Since restic 0.19, `forget` also exits with 3: when it could not remove a snapshot.
  if (code === 3 && command === 'forget') return new ResticError('not-removed', location, lines[0]);
  const known = code === 3 && command !== 'backup' ? undefined : exitCodes[code ?? 1];
  // restic says the same about a wrong password and a repository without a key file.
  if (known === 'wrong-key')
    return new ResticError(
      known,
      location,
      `if the key is right, the directory "keys" there has lost its file. ${putBack}`,
    );
  if (/repository already contains (keys|snapshots)/.test(stderr))
    return new ResticError(
      'damaged',
      location,
      `its backups cannot be read without the file "config" and the one in "keys". ${putBack}`,
    );
  if (known === 'locked')
    return new ResticError(
      known,
      location,
      `${lines[0] ?? 'its holder is unknown'}. If that process has died, the lock ends after 30 minutes`,
    );
  if (known !== undefined) return new ResticError(known, location, known === 'incomplete' ? lines[0] : '');
  if (stderr.includes('Host key verification failed'))
    return new ResticError(
      'unreachable',
      location,
      'its SSH host key is not the expected one. If the server was reinstalled, run "enxame backup target set" again',
    );
  if (stderr.includes('certificate signed by unknown authority'))
    return new ResticError(
      'unreachable',
      location,
      'this node does not trust its CA. On every node, copy the CA to /usr/local/share/ca-certificates/NAME.crt and run update-ca-certificates (on RHEL: /etc/pki/ca-trust/source/anchors and update-ca-trust)',
    );
  for (const [kind, symptom] of symptoms) {
    const line = lines.find((each) => symptom.test(each));
    if (line !== undefined) return new ResticError(kind, location, line);
  }
  return (
    otherwise ??
    new ResticError('failed', location, [...new Set(lines)].slice(-2).join('; ') || `exit code ${code}`)
  );
}

/** With --json, restic writes some of its errors as JSON and others as text. */
function textOf(line: string): string {
  try {
    const { message, error } = JSON.parse(line) as { message?: string; error?: { message?: string } };
    return message ?? error?.message ?? line;
  } catch {
    return line;
  }
}
